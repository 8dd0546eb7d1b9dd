import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'

/**
 * Kills this process at once, from any thread. PID 1 of a container is ended by a deliberate fault instead, because the
 * kernel drops every signal for which it has no handler, even SIGKILL (pid_namespaces(7)). Its exit code is then 133
 * instead of 137.
 */
export function endProcess(): void {
  if (process.pid === 1) causeFault()
  process.kill(process.pid, 'SIGKILL')
}

/** Triggers V8's breakpoint trap, which no debugger handles here. Worker threads cannot call `process.abort`. */
function causeFault(): void {
  setFlagsFromString('--allow-natives-syntax')
  new Script('%SystemBreak()').runInThisContext()
}
