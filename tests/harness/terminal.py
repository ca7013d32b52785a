"""A program whose output goes to a terminal."""
import atexit
import fcntl
import os
import pty
import struct
import subprocess
import termios
import threading

from harness.programs import clean_environment
from harness.waiting import PATIENCE_S, wait_for


class OnTerminal:
    """With piped=True only stderr is the terminal, and end() fills in `stdout`."""

    def __init__(self, *command, rows=24, columns=80, piped=False, environment=()):
        screen, terminal = pty.openpty()
        fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=terminal,
                                        stdout=subprocess.PIPE if piped else terminal,
                                        env=clean_environment(**{"TERM": "xterm"} | dict(environment)))
        os.close(terminal)
        atexit.register(self.process.kill)
        self.pieces = []
        self.stdout = None
        self.reader = threading.Thread(target=self._gather, args=(screen,), daemon=True)
        self.reader.start()

    def _gather(self, screen):
        try:
            while piece := os.read(screen, 65536):
                self.pieces.append(piece)
        except OSError:  # the program has ended
            pass
        os.close(screen)

    def text(self):
        return b"".join(self.pieces).decode(errors="replace").replace("\r\n", "\n")

    def wait_for(self, part, count=1):
        wait_for(lambda: self.text().count(part) >= count, lambda: "%d times %r in %r" % (count, part, self.text()))

    def end(self, signal=None):
        """(exit code, all that the terminal got)"""
        if signal:
            self.process.send_signal(signal)
        self.stdout, _ = self.process.communicate(timeout=PATIENCE_S)
        self.reader.join(PATIENCE_S)
        return self.process.returncode, self.text()
