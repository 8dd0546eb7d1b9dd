// The entry point `holdfast/guard`. Safe locking has three parts: the cluster issues increasing fencing tokens, the
// client notifies a holder when it must stop, and a guard at the protected resource rejects the writes of a holder that
// did not stop.
export { fencingOf, problemType } from './http-fencing.ts'
export type { FencingOptions, Fencing, Problem, RequestWithHeaders } from './http-fencing.ts'
export { GuardError, isGuardError } from './errors.ts'
export type { GuardErrorCode, GuardErrorDetails } from './errors.ts'
export { expressFencing } from './express.ts'
export type { Middleware, ResponseLike } from './express.ts'
export { assertAdmitted } from './fence.ts'
export type { Fence, HighestTokens, Verdict } from './fence.ts'
export { fastifyFencing } from './fastify.ts'
export type { FastifyLike, FastifyPlugin, ReplyLike } from './fastify.ts'
export { fileTokens, guardedRead, guardedReplace } from './files.ts'
export type { GuardedFile } from './files.ts'
export { memoryTokens } from './memory-tokens.ts'
export type { MemoryTokens } from './memory-tokens.ts'
export { guardErrorOf, installPostgresGuard, postgresTokens } from './postgres.ts'
export type { PostgresPool, PostgresQueries } from './postgres-connection.ts'
export type { PostgresDatabase, TypeOrmDataSource } from './postgres-libraries.ts'
export { guardRequiredState, invalidTokenState, postgresGuardSql, staleTokenState } from './postgres-sql.ts'
export { guardOpenTransaction, guardedTransaction } from './postgres-transaction.ts'
export type { GuardedMultiLockTransaction, GuardedTransaction } from './postgres-options.ts'
export { readingToken } from './fence.ts'
export type { ReadingLock } from './fence.ts'
export { guardKey, guardedCommands, guardedSet, hashTag, redisTokens } from './redis.ts'
export type { GuardedCommands, GuardedSet } from './redis.ts'
export type {
  RedisConnection,
  RedisOptionScripts,
  RedisScriptOptions,
  RedisScripts,
  RedisWord,
} from './redis-script.ts'
export type { RedisCommands, RedisKey } from './redis-script.ts'
