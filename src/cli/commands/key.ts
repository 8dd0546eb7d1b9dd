// `holdfast key`: creates, lists, revokes and removes access keys. It edits the access file and contacts no node, so a
// cluster needs no way to hand out a first key, and operators cannot lock themselves out.
import { Option } from 'commander'
import type { Command } from 'commander'
import { AccessFileError, checkAccessFile, defaultQuota, parseAccessFile } from '../../access/access-file.ts'
import type { AccessFile, IdentityEntry, KeyEntry } from '../../access/access-file.ts'
import { createKey, hashKey } from '../../access/access-keys.ts'
import { Failure } from '../common/failures.ts'
import { count, withExamples } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { printable, tableLines } from '../output/table.ts'
import { readText, replaceFile } from '../common/files.ts'

interface FileFlags {
  readonly file: string
  readonly json: boolean
}

type AddFlags = FileFlags & Omit<IdentityEntry, 'keys' | 'subjects'>
type Identities = Map<string, IdentityEntry>

const scopedPermissions = ['read', 'hold', 'operate'] as const

export function addKey(program: Command): void {
  const key = withExamples(
    program.command('key'),
    'holdfast key add billing --hold billing/ > billing.key',
    'holdfast key revoke 3f9c1a7be042',
  ).summary('create, list and revoke access keys in the access file')
  const subcommand = (usage: string, about: string, ...examples: string[]): Command =>
    withExamples(key.command(usage), ...examples.map((example) => `holdfast key ${example}`))
      .description(about)
      .addOption(
        new Option('--file <path>', 'path of the access file').default(
          process.env['HOLDFAST_ACCESS_FILE']?.trim() || 'access.json',
          'HOLDFAST_ACCESS_FILE, or access.json',
        ),
      )
      .option('--json', 'print results and errors as JSON', false)
  const appendScope = (scope: string, before: readonly string[] = []): readonly string[] => [...before, scope]
  subcommand(
    'add <identity>',
    'create a key and print it once; permissions are added to those that the identity already has',
    "add billing --hold billing/ --read '*' > billing.key",
    'add admin --administer > admin.key',
  )
    .option(
      '--read <scope>',
      "allow reading these locks: a name, a prefix ending in /, or '*'; repeatable",
      appendScope,
    )
    .option('--hold <scope>', 'allow reading and acquiring these locks; repeatable', appendScope)
    .option(
      '--operate <scope>',
      'like --hold, and allow revoking and breaking locks held by others; repeatable',
      appendScope,
    )
    .option('--administer', 'allow everything, including cluster administration')
    .option(
      '--limit <count>',
      `quota of sessions, locks and waiting requests for the identity (default: ${defaultQuota})`,
      count({ min: 0 }),
    )
    .action(add)
  subcommand('ls', 'list identities with their keys and permissions', 'ls').action(list)
  subcommand(
    'revoke <key-id|identity>',
    'revoke a key, or all keys of an identity; a revoked key can only release locks',
    'revoke billing',
  ).action((which: string, flags: FileFlags) =>
    changeKeys(which, flags, 'revoked', (entry) => [{ ...entry, revoked: true }]),
  )
  subcommand('remove <key-id|identity>', 'delete a key, or all keys of an identity', 'remove 3f9c1a7be042').action(
    (which: string, flags: FileFlags) => changeKeys(which, flags, 'removed', () => []),
  )
}

function add(name: string, { file, json, ...given }: AddFlags): void {
  const { key, id, sha256 } = createKey()
  change(file, { mayBeNew: true }, (identities) => {
    if (!identities.has(name) && permissionsText(given) === '')
      throw new Failure(
        'usage',
        `this identity is not in ${file} yet and needs a permission. Add --read, --hold, --operate or --administer`,
      )
    const { keys = [], ...before } = identities.get(name) ?? {}
    const entry = { ...before, ...given, keys: [...keys, { id, sha256, created: new Date().toISOString() }] }
    for (const permission of scopedPermissions)
      if (given[permission]) entry[permission] = [...new Set([...(before[permission] ?? []), ...given[permission]])]
    identities.set(name, entry)
  })
  const output = new Output({ json })
  output.result({ identity: name, id, key }, () => [key])
  output.remark(
    `created key ${id} for ${name}; it will not be shown again. Copy ${file}, which has its hash, to every node`,
  )
}

function changeKeys(
  keyOrIdentity: string,
  flags: FileFlags,
  pastTense: string,
  replaceKey: (entry: KeyEntry) => readonly KeyEntry[],
): void {
  // Accept a full key as well as its id: a user who finds a leaked key will paste all of it.
  const which = hashKey(keyOrIdentity.trim())?.id ?? keyOrIdentity
  const changed: { identity: string; id: string }[] = []
  change(flags.file, { mayBeNew: false }, (identities) => {
    for (const [identity, entry] of identities) {
      const keys = entry.keys?.flatMap((each) => {
        if (each.id !== which && identity !== which) return [each]
        changed.push({ identity, id: each.id })
        return replaceKey(each)
      })
      if (keys !== undefined) identities.set(identity, { ...entry, keys })
    }
    if (changed.length === 0)
      throw new Failure('usage', `${flags.file} has no matching key. Run \`holdfast key ls\` to list the keys`)
  })
  const output = new Output(flags)
  output.result({ [pastTense]: changed }, () =>
    changed.map(({ identity, id }) => `${pastTense} key ${id} of ${identity}`),
  )
  output.remark(`copy ${flags.file} to every node to apply the change`)
}

function list(flags: FileFlags): void {
  const file = read(flags.file, { mayBeNew: false })
  const rows = Object.entries(file.identities).flatMap(([name, entry]) => {
    const keys = (entry.keys ?? []).map(({ id, created, revoked }) => [
      revoked ? `${id} (revoked)` : id,
      created?.slice(0, 10) ?? null,
    ])
    const subjects = Object.entries(entry.subjects ?? {}).flatMap(([issuer, all]) =>
      all.map((one) => [`${issuer}: ${one}`, null]),
    )
    const credentials = keys.length + subjects.length > 0 ? [...keys, ...subjects] : [[null, null]]
    return credentials.map((proof) => [name, ...proof, entry.limit ?? defaultQuota, permissionsText(entry)])
  })
  new Output(flags).result(file, () => tableLines(['IDENTITY', 'KEY', 'CREATED', 'LIMIT', 'PERMISSIONS'], rows))
}

function permissionsText(entry: IdentityEntry): string {
  if (entry.administer === true) return 'administer'
  return scopedPermissions
    .flatMap((permission) => (entry[permission] ? [`${permission} ${entry[permission].join(' ')}`] : []))
    .join('; ')
}

function change(file: string, how: { readonly mayBeNew: boolean }, edit: (identities: Identities) => void): void {
  // The access file is world-readable, because it holds no secrets and the node may run as another user.
  replaceFile(file, 0o644, () => {
    const before = read(file, how)
    const identities = new Map(Object.entries(before.identities))
    edit(identities)
    const after = validate('nothing was done', () =>
      checkAccessFile({ ...before, identities: Object.fromEntries(identities) }),
    )
    return `${JSON.stringify(after, null, 2)}\n`
  })
}

function read(file: string, { mayBeNew }: { readonly mayBeNew: boolean }): AccessFile {
  const text = readText(file)
  if (mayBeNew && (text ?? '').trim() === '') return { identities: {} }
  if (text === null) throw new Failure('usage', `access file ${file} does not exist. Specify its path with --file`)
  return validate(`invalid access file ${file}`, () => parseAccessFile(text))
}

function validate(messagePrefix: string, make: () => AccessFile): AccessFile {
  try {
    return make()
  } catch (error) {
    if (!(error instanceof AccessFileError)) throw error
    throw new Failure('usage', `${messagePrefix}: ${printable(error.message)}`, { cause: error })
  }
}
