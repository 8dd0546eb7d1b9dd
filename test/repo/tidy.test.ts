// House rules that a linter cannot check: which module may import which, the first comment of files, and that
// nothing in the repository names a machine. It reads the sources, not the compiled files.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, posix, relative } from 'node:path'
import { root } from '../support/compiled.ts'

interface Reach {
  /** May be imported as values and as types. */
  readonly values: readonly string[]
  /** May be imported as types only. */
  readonly types?: readonly string[]
}

/** The import table of ARCHITECTURE.md. A path stands for itself and everything below it. */
const reach: Readonly<Record<string, Reach>> = {
  'src/base/ids.ts': { values: [] },
  'src/base/enums.ts': { values: [] },
  'src/base/assert.ts': { values: [] },
  'src/base/address.ts': { values: [] },
  'src/server/flags.ts': { values: ['src/tls/flags.ts', 'src/access/flags.ts'] },
  'src/server/config.ts': {
    values: [
      'src/server/flags.ts',
      'src/base/address.ts',
      'src/base/ids.ts',
      'src/tls/flags.ts',
      'src/access/flags.ts',
    ],
  },
  'src/server/config.ts': { values: ['src/server/config.ts'] },
  'src/tls': { values: [] },
  'src/access': { values: [] },
  'src/server/process-setup.ts': { values: [] },
  'src/base/version.ts': { values: [] },
  'src/server/process-setup.ts': { values: [] },
  'src/base/dns-lookup.ts': { values: [] },
  'src/base/unique-id.ts': { values: [] },
  'src/base/line-reader.ts': { values: [] },
  'src/base/transient.ts': { values: [] },
  'src/server/process-setup.ts': { values: [] },
  'src/raft': { values: ['src/base/ids.ts', 'src/base/assert.ts'] },
  'src/lockfsm': { values: ['src/base/ids.ts', 'src/base/assert.ts', 'src/base/enums.ts'] },
  'src/codec': {
    values: ['src/base/address.ts', 'src/base/ids.ts', 'src/base/assert.ts', 'src/base/enums.ts'],
    types: ['src/raft', 'src/lockfsm', 'src/storage/state-store.ts', 'src/storage/bootstrap-store.ts'],
  },
  'src/storage': { values: ['src/base/ids.ts', 'src/base/assert.ts', 'src/codec'], types: ['src/raft', 'src/lockfsm'] },
  'src/node': {
    values: [
      'src/base/address.ts',
      'src/base/ids.ts',
      'src/base/assert.ts',
      'src/codec',
      'src/server/config.ts',
      'src/raft',
      'src/lockfsm',
      'src/storage/startup-checks.ts',
      'src/storage/backup-format.ts',
      'src/storage/damage.ts',
      'src/storage/log-store.ts',
      'src/storage/state-store.ts',
      'src/base/dns-lookup.ts',
      'src/tls',
    ],
    types: ['src/storage/bootstrap-store.ts', 'src/base/enums.ts'],
  },
  'src/http': {
    values: [
      'src/base/address.ts',
      'src/base/ids.ts',
      'src/base/assert.ts',
      'src/base/enums.ts',
      'src/base/unique-id.ts',
      'src/base/line-reader.ts',
      'src/base/transient.ts',
      'src/codec',
      'src/server/flags.ts',
      'src/server/config.ts',
      'src/node',
      'src/lockfsm/views/queries.ts',
      'src/lockfsm/views/queries.ts',
      'src/lockfsm/views/queries.ts',
      'src/lockfsm/state/version.ts',
      'src/tls',
      'src/access',
    ],
    types: ['src/raft', 'src/lockfsm'],
  },
  'src/client': {
    values: [
      'src/tls/certificate-errors.ts',
      'src/base/dns-lookup.ts',
      'src/base/unique-id.ts',
      'src/base/line-reader.ts',
      'src/base/transient.ts',
    ],
    types: [
      'src/base/enums.ts',
      'src/api/index.ts',
      'src/http/several-api.ts',
      'src/api/limits.ts',
      'src/api/errors.ts',
    ],
  },
  // `serve` and `dev` also load src/main.ts, with a dynamic import.
  'src/cli': {
    values: ['src/storage/backup-checksum.ts', 'src/base/version.ts', 'src/client', 'src/access'],
    types: ['src/api/index.ts', 'src/tls/generate-certificates.ts'],
  },
  'src/testing': {
    values: [
      'src/base/version.ts',
      'src/lockfsm/state/version.ts',
      'src/base/ids.ts',
      'src/base/assert.ts',
      'src/codec',
      'src/raft/options.ts',
      'src/lockfsm/state/state.ts',
      'src/storage/write-assertions.ts',
      'src/storage/damage.ts',
      'src/storage/load-records.ts',
      'src/storage/log-record.ts',
      'src/node',
      'src/access',
      'src/http',
      'src/client',
    ],
    types: ['src/raft', 'src/storage'],
  },
  'src/guard': { values: [] },
  'src/console': {
    values: [],
    types: ['src/api/index.ts', 'src/http/access/access-api.ts', 'src/http/events/events-api.ts'],
  },
}

/**
 * The rooms of folders that have some, each of which may import those before it. The files beside the rooms put their
 * parts together: no room imports them. Tests may import everything.
 */
const rooms: Readonly<Record<string, readonly string[]>> = {
  'src/lockfsm': ['collections', 'memory', 'state', 'rules', 'checkpoint'],
  'src/node': ['host', 'links', 'core', 'membership', 'checkpoints', 'commands', 'calls', 'events', 'operators'],
  'src/client': ['shared', 'calls', 'renewal', 'locks', 'jobs', 'watching'],
  'test/sim': [
    ...['engine', 'machines', 'scenario', 'coverage', 'checks', 'clients', 'world', 'faults', 'renewal', 'runner'],
    ...['calls', 'histories', 'properties'],
  ],
}

/** They assemble the process from its parts. */
const compositionRoots = ['src/main.ts', 'src/server/verify-backup.ts', 'src/server/exit-codes.ts']

t.test('every import is in the import table of ARCHITECTURE.md', async (t) => {
  const strays: string[] = []
  for (const file of filesBelow('src')) {
    if (compositionRoots.includes(file)) continue
    const room = Object.keys(reach).find((path) => isIn(file, path))
    if (room === undefined) strays.push(`${file} has no place in the import table`)
    else strays.push(...straysOf(file, room))
  }
  t.same(strays, [])
})

t.test('a room imports only the rooms before it', async (t) => {
  const against = Object.entries(rooms).flatMap(([folder, order]) =>
    filesBelow(folder).flatMap((file) => {
      const room = roomOf(file, folder)
      if (room === null || file.endsWith('.test.ts')) return []
      if (!order.includes(room)) return [`${folder} has no place for the room ${room}`]
      return importsOf(file)
        .map(({ from }) => posix.join(posix.dirname(file), from))
        .filter((target) => isIn(target, folder))
        .filter((target) => !order.slice(0, order.indexOf(room) + 1).includes(roomOf(target, folder) ?? ''))
        .map((target) => `${file} imports ${target}`)
    }),
  )
  t.same(against, [])
})

t.test('the core imports no packages and nothing of Node.js', async (t) => {
  const impure = [...filesBelow('src/raft'), ...filesBelow('src/lockfsm')].filter((file) =>
    importsOf(file).some(({ from }) => !from.startsWith('.')),
  )
  t.same(impure, [])
})

t.test('every source file starts with a comment on its purpose', async (t) => {
  // In a program, the line that names its interpreter comes first.
  const silent = filesBelow('src').filter((file) => !/^(#!.*\n)?\/(\/|\*\*) \S/.test(read(file)))
  t.same(silent, [])
})

t.test('every room has its line in ARCHITECTURE.md, and every file of raft in its own README', async (t) => {
  const architecture = read('ARCHITECTURE.md')
  const folders = new Set(filesBelow('src').map((file) => posix.dirname(file)))
  folders.delete('src')
  t.same(
    [...folders].filter((folder) => !architecture.includes(`| \`${folder}\` `)),
    [],
  )
  for (const [folder, order] of Object.entries(rooms).filter(([folder]) => folder.startsWith('src/'))) {
    const listed = [...architecture.matchAll(/^\| `(src\/\w+)\/(\w+)` /gm)].filter(([, parent]) => parent === folder)
    t.same(
      listed.map(([, , room]) => room),
      order,
      `the rooms of ${folder} are listed in the order of their imports`,
    )
  }
  const chapters = read('src/raft/README.md')
  t.same(
    filesBelow('src/raft').filter((file) => !chapters.includes(`\`${posix.basename(file)}\``)),
    [],
  )
})

t.test('no file names a package registry or a folder of a particular machine', async (t) => {
  const words = [/registry\.npmjs/, /\/(home|root|work)\//, /\/Users\//]
  const files = spawnSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root, encoding: 'utf8' }).stdout
  const guilty = files
    .split('\n')
    .filter((file) => file !== '' && file !== 'package-lock.json' && file !== 'test/repo/tidy.test.ts')
    .filter((file) => statSync(join(root, file)).isFile() && words.some((word) => word.test(read(file))))
  t.same(guilty, [])
})

interface Import {
  readonly from: string
  readonly isType: boolean
}

function straysOf(file: string, room: string): string[] {
  const { values, types = [] } = reach[room] ?? { values: [] }
  const strays: string[] = []
  for (const { from, isType } of importsOf(file)) {
    if (!from.startsWith('.')) continue
    const target = posix.join(posix.dirname(file), from)
    const allowed = isType ? [room, ...values, ...types] : [room, ...values]
    if (!allowed.some((path) => isIn(target, path))) strays.push(`${file} imports ${target}`)
  }
  return strays
}

function importsOf(file: string): Import[] {
  const pattern = /^(?:import|export)\s+(type\s+)?[^'";]*?from\s+'([^']+)'/gm
  return [...read(file).matchAll(pattern)].map(([, type, from]) => ({ from: from ?? '', isType: type !== undefined }))
}

/** The room of a file below `folder`; null for the files beside the rooms. */
function roomOf(file: string, folder: string): string | null {
  const [room, ...rest] = posix.relative(folder, file).split('/')
  return room === undefined || rest.length === 0 ? null : room
}

function isIn(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}

function filesBelow(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort()
}

function read(file: string): string {
  return readFileSync(join(root, file), 'utf8')
}
