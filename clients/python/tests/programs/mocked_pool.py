"""Creates the first AsyncClient while a pool's class is replaced, and then prints whether a real pool is tracked."""

import concurrent.futures
import sys
from unittest import mock

import holdfast
from holdfast._leases.tracking.submissions import Job, calling_work

_, url, target, replacement = sys.argv
threads = concurrent.futures.ThreadPoolExecutor()
with mock.patch(target, {"mock": mock.MagicMock(), "threads": type(threads), "function": lambda: None}[replacement]):
    holdfast.AsyncClient(url)
print(isinstance(threads.submit(calling_work).result(), Job))
