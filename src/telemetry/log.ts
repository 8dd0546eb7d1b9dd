// The process log: lines on stdout, produced by the pino that comes with Fastify. It never contains client metadata.
//
// Lines are written synchronously unless stdout is a full pipe. pino's own stream would flush its last lines at exit,
// after the line that explains why the process ends.
import { fastify } from 'fastify'
import type { FastifyBaseLogger } from 'fastify'
import type { Report } from '../node/host/host.ts'
import type { LogFormat, LogLevel } from '../server/flags.ts'
import { formatLine, RepeatLimiter } from './log-lines.ts'

export type Log = FastifyBaseLogger

export function createLog(node: string, level: LogLevel, format: LogFormat = 'json'): Log {
  const stream = new RepeatLimiter({
    write: (line) => void process.stdout.write(`${formatLine(line, format)}\n`),
    after: (delayMs, run) => void setTimeout(run, delayMs).unref(),
  })
  return fastify({ logger: { level, base: { node }, stream } }).log
}

export function writeReport(log: Log, { level, message, details }: Report): void {
  log[level](details ?? {}, message)
}
