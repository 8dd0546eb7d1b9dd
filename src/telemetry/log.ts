// The process log: lines on stdout, produced by the pino that comes with Fastify. It never contains client metadata.
//
// Lines are written synchronously unless stdout is a full pipe. pino's own stream would flush its last lines at exit,
// after the line that explains why the process ends.
import { createRequire } from 'node:module'
import type * as fastifyPackage from 'fastify'
import type { Report } from '../node/host/host.ts'
import type { LogFormat, LogLevel } from '../server/flags.ts'
import { formatLine, RepeatLimiter } from './log-lines.ts'

export type Log = Pick<fastifyPackage.FastifyBaseLogger, Report['level'] | 'level'>

/** The first line loads Fastify, so that a node can open its stores before that (start.ts). */
export function createLog(node: string, level: LogLevel, format: LogFormat = 'json'): Log {
  let logger: Log | null = null
  const writerOf =
    (lineLevel: Report['level']) =>
    (detailsOrMessage: unknown, message?: string): void => {
      if (level === 'silent') return
      logger ??= createLogger(node, level, format)
      if (message === undefined) logger[lineLevel](detailsOrMessage)
      else logger[lineLevel](detailsOrMessage, message)
    }
  return { level, debug: writerOf('debug'), info: writerOf('info'), warn: writerOf('warn'), error: writerOf('error') }
}

function createLogger(node: string, level: LogLevel, format: LogFormat): Log {
  const { fastify }: typeof fastifyPackage = createRequire(import.meta.url)('fastify')
  const stream = new RepeatLimiter({
    write: (line) => void process.stdout.write(`${formatLine(line, format)}\n`),
    after: (delayMs, run) => void setTimeout(run, delayMs).unref(),
  })
  return fastify({ logger: { level, base: { node }, stream } }).log
}

export function writeReport(log: Log, { level, message, details }: Report): void {
  log[level](details ?? {}, message)
}
