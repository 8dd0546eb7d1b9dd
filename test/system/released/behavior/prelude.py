# The functions of the `python` steps of a scenario. The program's arguments are the words that start the build's CLI.
import asyncio, contextlib, http.client, json, os, pty, signal, subprocess, sys, threading, time
import holdfast

cli = sys.argv[1:]

# After SIGWINCH, which `run` forwards to every process, it reports what an earlier SIGHUP did to it and to its worker.
# Two threads of `run` can take the signals in either order, so SIGHUP may still be on its way.
server = """
import json, signal, subprocess
worker = subprocess.Popen(["sleep", "60"])
signal.signal(signal.SIGHUP, lambda *_: None)
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP, signal.SIGWINCH})
print("ready", flush=True)
signal.sigtimedwait({signal.SIGWINCH}, 60)
reloads = signal.sigtimedwait({signal.SIGHUP}, 5) is not None
worker.terminate()
print(json.dumps({"reloads": reloads, "keepsWorker": worker.wait() != -signal.SIGHUP}))
"""


def start(line, *command):
    """Starts the CLI without a terminal, and waits for the first line of its command."""
    words = [*cli, *line.split(), "--ttl", "10m", "--", *command]
    process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
    process.first_line = process.stdout.readline()
    assert process.first_line, "the command did not start"
    return process


def ending(code):
    """Names an exit code, or the signal that a negative code stands for."""
    return code if code >= 0 else signal.Signals(-code).name


def ending_of_script(script, *, at_terminal):
    """Runs a shell script in a new session. "$@" is the CLI."""
    words = ["sh", "-c", script, "sh", *cli]
    if not at_terminal:
        return ending(subprocess.run(words, start_new_session=True).returncode)
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvp("sh", words)
    with contextlib.suppress(OSError):
        while os.read(terminal, 1024):
            pass
    return ending(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))


def duration(action):
    """The limit is far above a stall, and below the default of --wait, the life of a leftover process and the TTLs of the scenarios."""
    began = time.monotonic()
    action()
    return "under 8 s" if time.monotonic() - began < 8 else "8 s or more"


def handover(name):
    """Returns how long the next holder waits for the lock from now on."""

    def acquire():
        connection = http.client.HTTPConnection(os.environ["HOLDFAST_ENDPOINTS"].removeprefix("http://"))
        connection.request("POST", f"/v1/locks/{name}/acquire", '{"waitMs":60000}', {"content-type": "application/json"})
        assert connection.getresponse().status == 200, f"{name} was not handed over"

    return duration(acquire)


def is_running(pid):
    with contextlib.suppress(OSError), open(f"/proc/{int(pid)}/stat") as stat:
        return stat.read().rpartition(") ")[2][0] not in "ZX"
    return False


def interrupt(line, number, script="exec perl -le '$| = 1; print $$; sleep 60'"):
    """Signals the CLI while its script runs. The script prints the pid that must be gone at the handover."""
    process = start(line, "sh", "-c", script)
    process.send_signal(number)
    waited = handover(line.split()[1])
    return {"handover": waited, "isRunning": is_running(process.first_line), "ending": ending(process.wait())}


def leave_behind(line, leftover, code=3):
    """Runs a script that exits while a process is still running in its background, which is ended after 15 seconds."""
    process = start(line, "sh", "-c", f"{leftover} & echo $!; exit {code}")
    end = threading.Timer(15, lambda: is_running(process.first_line) and os.kill(int(process.first_line), signal.SIGTERM))
    end.daemon = True
    end.start()
    waited = handover(line.split()[1])
    return {"handover": waited, "isRunning": is_running(process.first_line), "ending": ending(process.wait())}


def reload(name, script):
    """Sends SIGHUP to `run`, whose script starts the server as "$@"."""
    process = start(f"run {name}", "sh", "-c", script, "sh", sys.executable, "-c", server)
    process.send_signal(signal.SIGHUP)
    process.send_signal(signal.SIGWINCH)
    return {**json.loads(process.stdout.readline()), "ending": ending(process.wait())}
