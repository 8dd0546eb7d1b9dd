"""Creates its first AsyncClient in a thread that has outlived the main thread."""

import sys
import threading

import holdfast


def serve() -> None:
    threading.main_thread().join()
    holdfast.AsyncClient(sys.argv[1])
    print("created")


threading.Thread(target=serve).start()
