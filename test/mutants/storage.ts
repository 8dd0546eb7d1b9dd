// Mutants of the storage layer on LevelDB. The simulator uses fake disks (test/support), so only tests can detect most
// of them.
import type { Mutant } from './mutant.ts'

export const storageMutants: readonly Mutant[] = [
  {
    number: 14,
    name: 'a record with a wrong checksum is accepted',
    breaks: 'B119, B126',
    edits: [
      {
        file: 'src/storage/log-record.ts',
        find: 'if (value.readUInt32BE(0) !== crc32(value.subarray(crcBytes)))',
        put: 'if (false)',
      },
    ],
  },
  {
    number: 15,
    name: 'the name of a new log file of the database is not synced',
    breaks: 'B123',
    edits: [
      {
        file: 'src/storage/directory-watcher.ts',
        find: 'await this.#handle.sync();',
        put: '',
      },
    ],
    tests: ['storage/level-crash'],
  },
  {
    number: 19,
    name: 'records and applied index are written in separate batches',
    breaks: 'B117',
    edits: [
      {
        file: 'src/storage/level-state-store.ts',
        find: 'chained.put(pointerKey, encoded);',
        put: '',
      },
      {
        file: 'src/storage/level-state-store.ts',
        find: 'await this.#writeSynced(chained);\n        this.#current = current;',
        put: 'await this.#writeSynced(chained);\n        await this.#source.database.put(pointerKey, encoded, { sync: true });\n        this.#current = current;',
      },
    ],
    tests: ['storage/crash-points'],
  },
  {
    name: 'a write to the log is confirmed without a sync',
    breaks: 'S3, B127',
    edits: [
      {
        file: 'src/storage/level-log-store.ts',
        find: 'chained.write({ sync: true })',
        put: 'chained.write()',
      },
    ],
    tests: ['storage/level-sync'],
  },
  {
    name: "LevelDB's recovery report is ignored",
    breaks: 'B119',
    edits: [{ file: 'src/storage/level-recovery.ts', find: 'if (line !== undefined)', put: 'if (false)' }],
  },
  {
    name: 'writing continues after a failed write',
    breaks: 'B120, B121',
    edits: [
      {
        file: 'src/storage/level-log-store.ts',
        find: 'this.#failure = asError(error);\n            process.nextTick(done, this.#failure);',
        put: 'process.nextTick(done, asError(error));',
      },
    ],
    tests: ['storage/level-crash', 'storage/level-log-store'],
  },
  {
    name: 'a small file is renamed before it is synced',
    breaks: 'B123',
    edits: [{ file: 'src/storage/durable-file.ts', find: 'await file.sync();', put: '' }],
  },
  {
    name: 'the chain of the log is not verified',
    breaks: 'B119',
    edits: [{ file: 'src/storage/read-log.ts', find: 'if (chainBefore !== before.chain)', put: 'if (false)' }],
    tests: ['storage/verify-log'],
  },
  {
    name: 'the checkpoint of another log is loaded',
    breaks: 'B117, H30',
    edits: [
      {
        file: 'src/storage/startup-checks.ts',
        find: 'if (checkpoint.chain === chain)',
        put: 'if (checkpoint.chain !== null)',
      },
    ],
    tests: ['storage/state-against-log'],
  },
  {
    name: 'a snapshot install is finished although the log has lost its term',
    breaks: 'H30',
    edits: [{ file: 'src/storage/startup-checks.ts', find: 'if (term <= currentTerm)', put: 'if (true)' }],
    tests: ['storage/state-against-log'],
  },
]
