// Connects the renewer to the real process, in whichever thread it runs: clock, timers, HTTP, network settings, and the
// ability to kill the process.
import dns from 'node:dns'
import net from 'node:net'
import tls from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'
import { isBunOrDeno, systemClock, systemTimers } from '../../runtime/clock.ts'
import type { Transports } from '../../connections/transport.ts'
import { sendBy } from './renewer.ts'
import type { RenewerDeps } from './renewer.ts'

export function renewingProcess(exchanges: Transports): Omit<RenewerDeps, 'receive' | 'post'> {
  return {
    ...systemTimers,
    clock: systemClock,
    random: Math.random,
    send: sendBy((request) => exchanges.exchange(request)),
    kill: endProcess,
  }
}

/**
 * Kills this process at once, from any thread. PID 1 of a container needs other means, because the kernel drops every
 * signal for which it has no handler, even SIGKILL (pid_namespaces(7)). Node.js ends it by a deliberate fault, with the
 * exit code 133 instead of 137.
 */
export function endProcess(): void {
  if (process.pid === 1 && isBunOrDeno) openLibc().symbols._exit(killedExitCode)
  if (process.pid === 1) causeFault()
  process.kill(process.pid, 'SIGKILL')
}

/** What a container reports for a process that SIGKILL has ended. */
const killedExitCode = 137

interface Libc {
  readonly symbols: { _exit(code: number): void }
}

/** Bun and Deno lack the trap of `causeFault`, but can call the C library. `process.exit` would end only the thread. */
function openLibc(): Libc {
  const deno = Reflect.get(globalThis, 'Deno')
  if (deno !== undefined) return deno.dlopen('libc.so.6', { _exit: { parameters: ['i32'], result: 'void' } })
  const dlopen = Reflect.get(Object(process.getBuiltinModule('bun:ffi')), 'dlopen')
  return dlopen('libc.so.6', { _exit: { args: ['i32'] } })
}

/** Triggers V8's breakpoint trap, which no debugger handles here. Worker threads cannot call `process.abort`. */
function causeFault(): void {
  setFlagsFromString('--allow-natives-syntax')
  new Script('%SystemBreak()').runInThisContext()
}

/**
 * The application's TLS and DNS settings. Node.js keeps them per thread, so the renewal thread needs a copy. Otherwise
 * the application could acquire locks and then fail to renew them.
 */
export interface NetworkSettings {
  readonly minVersion: tls.SecureVersion
  readonly maxVersion: tls.SecureVersion
  readonly ciphers: string
  readonly addressOrder: ReturnType<typeof dns.getDefaultResultOrder>
  readonly triesAllAddresses: boolean
  /** Trusted CA certificates in PEM. Null if the client does not use the default ones. */
  readonly caCertificates: readonly string[] | null
}

/**
 * Captures this thread's settings. The default CA certificates are included only if the client uses them, because Node.js
 * does not free their copy of about 1 MiB when a thread ends.
 */
export function networkSettings({ usesDefaultTrust }: { readonly usesDefaultTrust: boolean }): NetworkSettings {
  return {
    minVersion: tls.DEFAULT_MIN_VERSION,
    maxVersion: tls.DEFAULT_MAX_VERSION,
    ciphers: tls.DEFAULT_CIPHERS,
    addressOrder: dns.getDefaultResultOrder(),
    triesAllAddresses: net.getDefaultAutoSelectFamily(),
    caCertificates: usesDefaultTrust ? tls.getCACertificates('default') : null,
  }
}

export function useNetworkSettings(settings: NetworkSettings): void {
  tls.DEFAULT_MIN_VERSION = settings.minVersion
  tls.DEFAULT_MAX_VERSION = settings.maxVersion
  tls.DEFAULT_CIPHERS = settings.ciphers
  dns.setDefaultResultOrder(settings.addressOrder)
  net.setDefaultAutoSelectFamily(settings.triesAllAddresses)
  if (settings.caCertificates !== null) useCaCertificates(settings.caCertificates)
}

/** Node.js cannot list the CAs of OpenSSL's store, and setting any list drops them. So only a changed list is set. */
function useCaCertificates(wanted: readonly string[]): void {
  if (!isDeepStrictEqual(wanted, tls.getCACertificates('default'))) tls.setDefaultCACertificates(wanted)
}
