"""The `ottla` command."""

import os
import signal
import sys

from ottla import BINARY


def main() -> None:
    """Replace this process with the binary, which so keeps the caller as its parent and gets its signals."""
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and the binary would inherit that
    os.execv(BINARY, [str(BINARY), *sys.argv[1:]])


if __name__ == "__main__":
    main()
