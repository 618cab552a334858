topics: [{name: new}]
