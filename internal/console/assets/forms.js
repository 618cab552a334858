// The node answers a form that is sent twice with its first result. But if that result arrives
// between the clicks of a double click, the second click would press a button of the new page.
"use strict";

addEventListener("click", event => {
  const button = event.target.closest("button");
  if (event.detail > 1 && button?.type === "submit" && button.form?.method === "post") event.preventDefault();
});
