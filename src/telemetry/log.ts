// The log of a process: lines on stdout, written by pino, which comes with Fastify. The server itself has no
// logger. With one, even a silent one, Fastify creates a child logger and two listeners per request, which is a tenth
// of the cost of a request. The log never contains metadata of clients.
//
// Lines are written at once, unless the reader of a pipe does not keep up. pino's own stream would write the last ones at exit, after the line that says why
// the process ends.
import { fastify } from 'fastify'
import type { FastifyBaseLogger } from 'fastify'
import type { LogFormat, LogLevel } from '../server/flags.ts'
import type { Report } from '../node/host/host.ts'
import { formatted } from '../http/log-formats.ts'
import { Repeats } from '../http/log-repeats.ts'

export function createLog(node: string, level: LogLevel, format: LogFormat = 'json'): FastifyBaseLogger {
  const stream = new Repeats({
    write: (line) => void process.stdout.write(`${formatted(line, format)}\n`),
    after: (delayMs, run) => void setTimeout(run, delayMs).unref(),
  })
  return fastify({ logger: { level, base: { node }, stream } }).log
}

/** Writes a report of the node. */
export function writeReport(log: FastifyBaseLogger, { level, message, details }: Report): void {
  log[level](details ?? {}, message)
}
