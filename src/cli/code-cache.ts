// Loads the CLI's CommonJS bundles with a V8 code cache, which saves compiling them at every start.
//
// A cache is executable code, so it is stored only beside its bundle: a user who can replace it can replace the bundle
// too. It fits one build of Node.js, so the npm packages contain none, and the first command that the owner of the directory
// runs writes it, as Python writes `__pycache__`. Without a valid cache, the bundle is compiled as usual.
import { accessSync, chmodSync, constants, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'

interface Bundle {
  readonly filename: string
  /** The file's text as a function expression, which starts one line earlier. */
  readonly source: string
}

/** A cache file starts with a CRC-32 of the source and the rest. V8 itself compares only the length of the source. */
const checksumBytes = 4
/** Only some calls need these, such as those with TLS. Loading them all would add a tenth to the time of `holdfast run`. */
const deferredModules: ReadonlySet<string> = new Set([
  'node:crypto',
  'node:dns',
  'node:dns/promises',
  'node:fs/promises',
  'node:https',
  'node:tls',
  'node:v8',
  'node:worker_threads',
])
const loaded = new Map<string, ReturnType<NodeJS.Require>>()

/** Like `require`, for the absolute path of a bundle. The bundles that it requires by a relative path are cached too. */
export function requireBundle<Exports>(filename: string): Exports {
  if (loaded.has(filename)) return loaded.get(filename)
  const bundle = readBundle(filename)
  // V8 rejects a cache that was made with other flags, and one that was made for coverage has counters in its bytecode.
  // Such a cache must not take the place of the usual one.
  const hasFlags = process.execArgv.length > 0 || ['NODE_OPTIONS', 'NODE_V8_COVERAGE'].some((name) => process.env[name])
  const script = compile(bundle, readCache(bundle) ?? (hasFlags ? undefined : tryToWriteCache(bundle)))
  const requirePlain = createRequire(filename)
  const require = (name: string): unknown => {
    if (name.startsWith('.')) return requireBundle(join(dirname(filename), name))
    // A bundle reads an imported name from its module at each use.
    return deferredModules.has(name) ? new Proxy({}, { get: (_, key) => requirePlain(name)[key] }) : requirePlain(name)
  }
  // A `Script` cannot use `import()` without an experimental option. The name is relative to this file's directory.
  const importModule = (name: string): Promise<unknown> => import(name)
  const module = { exports: {} }
  script.runInThisContext()(module.exports, require, module, filename, importModule)
  loaded.set(filename, module.exports)
  return loaded.get(filename)
}

/** Writes the cache of a bundle unless it is valid. The build calls this, in a process without V8 flags. */
export function updateCache(filename: string): void {
  const bundle = readBundle(filename)
  if (readCache(bundle) === undefined) writeCache(bundle)
}

function readBundle(filename: string): Bundle {
  const parameters = 'exports, require, module, __filename, importModule'
  return { filename, source: `(function (${parameters}) {\n${readFileSync(filename, 'utf8')}\n})` }
}

function compile({ filename, source }: Bundle, cachedData?: Buffer): Script {
  return new Script(source, { filename, lineOffset: -1, cachedData })
}

/** The name identifies the build of Node.js, because V8 may accept the cache of another build of its version, and crash. */
function cacheFileOf({ filename }: Bundle): string {
  const runtime = crc32(JSON.stringify([process.platform, process.arch, process.versions, process.config]))
  return `${filename}.${runtime.toString(16)}.cache`
}

function checksumOf({ source }: Bundle, data: Buffer): number {
  return crc32(data, crc32(source))
}

/** Returns undefined if the cache is missing, unreadable, stale or damaged. */
function readCache(bundle: Bundle): Buffer | undefined {
  try {
    const stored = readFileSync(cacheFileOf(bundle))
    const data = stored.subarray(checksumBytes)
    return stored.readUInt32BE() === checksumOf(bundle, data) ? data : undefined
  } catch {
    return undefined
  }
}

function tryToWriteCache(bundle: Bundle): Buffer | undefined {
  try {
    const directory = dirname(bundle.filename)
    // Root must not write into a directory that another user controls.
    if (statSync(directory).uid !== process.geteuid?.()) return undefined
    // On a read-only file system, every start would otherwise compile the whole bundle in vain.
    accessSync(directory, constants.W_OK)
    return writeCache(bundle)
  } catch {
    return undefined
  }
}

function writeCache(bundle: Bundle): Buffer {
  const data = compileEagerly(bundle).createCachedData()
  const checksum = Buffer.alloc(checksumBytes)
  checksum.writeUInt32BE(checksumOf(bundle, data))
  const file = cacheFileOf(bundle)
  const temporary = `${file}.${Math.random().toString(36).slice(2)}.cache`
  try {
    // Whatever the umask is, other users can read the cache, and at no time change it.
    writeFileSync(temporary, Buffer.concat([checksum, data]), { flag: 'wx', mode: 0o600 })
    chmodSync(temporary, 0o644)
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
  return data
}

/** V8 caches only the functions that it has compiled, and usually compiles each at its first call. */
function compileEagerly(bundle: Bundle): Script {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--no-lazy')
  try {
    return compile(bundle)
  } finally {
    setFlagsFromString('--lazy')
  }
}
