// The wire contract as JSON schemas. They validate requests, serialize responses, produce the OpenAPI document, and
// give the server, the client and the console their types. Rules that involve two fields are in src/service/operations.
//
// The fields of a body state their defaults in their descriptions, because generators make a field with `default` required.
export * from './cluster.ts'
export * from './deadlocks.ts'
export * from './events.ts'
export * from './fields.ts'
export * from './holders.ts'
export * from './identities.ts'
export * from './jobs.ts'
export * from './locks.ts'
export * from './partitions.ts'
export * from './pauses.ts'
export * from './problem.ts'
export * from './sessions.ts'
export * from './workers.ts'
