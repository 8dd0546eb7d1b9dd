// `holdfast identity`: reads and changes the identities that the cluster replicates. Each subcommand is one request.
import { buffer as readStream } from 'node:stream/consumers'
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { checkAccessFile, decodeAccessFile, parseAccessFile, scopedPermissions } from '../../access/access-file.ts'
import { credentialName } from '../../access/access-keys.ts'
import { withoutKeys } from '../../access/edits.ts'
import type { PermissionFields } from '../../access/edits.ts'
import { descriptionOf, isCount, isHoldfastError, isRecord, isString } from '../../client/internal.ts'
import { listOf, orAbsent, orNull, shapeOf } from '../../client/internal.ts'
import type { Checked } from '../../client/internal.ts'
import { clusterAction } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { readBytes } from '../common/files.ts'
import { count, duration, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { makeStdoutPrivate, validate, withGrantFlags, withKeyFlags } from '../common/identities.ts'
import type { KeyFlags } from '../common/identities.ts'
import { consequenceLines, isConsequences } from '../output/consequences.ts'
import { endedLines, identityLines } from '../output/identity-tables.ts'
import { printable } from '../output/table.ts'

type Subcommand = (usage: string, about: string, ...examples: string[]) => Command
type Subjects = Readonly<Record<string, readonly string[]>>
type SetFlags = ConnectionFlags &
  Pick<PermissionFields, 'administer' | 'limit'> &
  Partial<Record<(typeof scopedPermissions)[number], readonly string[] | false>> & { readonly subject?: Subjects }
type ApplyFlags = ConnectionFlags & { readonly revision?: number; readonly prune?: true; readonly dryRun?: true }

const names = listOf(isString)
const change = {
  revision: isCount,
  changed: shapeOf({ identities: names, issuers: names }),
  consequences: isConsequences,
  warnings: names,
}
const isChange = shapeOf(change)
const isNewKey = shapeOf({ ...change, identity: isString, id: isString, key: isString, expires: orNull(isString) })
const isCredentialsChange = shapeOf({
  ...change,
  keys: listOf(shapeOf({ identity: isString, id: isString })),
  subjects: listOf(shapeOf({ identity: isString, issuer: isString, subject: isString })),
})
const isView = shapeOf({ revision: isCount, identities: isRecord, issuers: isRecord, lastUsed: orAbsent(isRecord) })

export function addIdentity(program: Command): void {
  const identity = withExamples(
    program.command('identity'),
    'holdfast identity add billing --hold billing/ > billing.key',
    'holdfast identity revoke 3f9c1a7be042',
  ).summary('manage the identities and keys that the cluster replicates')
  const subcommand: Subcommand = (usage, about, ...examples) =>
    withConnection(
      withExamples(identity.command(usage), ...examples.map((each) => `holdfast identity ${each}`)).description(about),
    )
  subcommand('ls', 'list identities with their keys and permissions, and when each key was last used', 'ls').action(
    clusterAction(list),
  )
  addChanges(subcommand)
  addPolicyCommands(subcommand)
}

function addChanges(subcommand: Subcommand): void {
  const add = subcommand(
    'add <identity>',
    'create a key and print it once; permissions are added to those that the identity already has',
    "add billing --hold billing/ --expires 90d --note 'invoice workers' > billing.key",
  )
  withKeyFlags(withGrantFlags(add)).action(
    clusterAction((cluster, name: string, flags: ConnectionFlags & KeyFlags & PermissionFields) => {
      const { read, hold, operate, administer, limit, expires, note } = flags
      return createKey(cluster, `${pathOf(name)}/keys`, { read, hold, operate, administer, limit, expires, note })
    }),
  )
  const set = subcommand(
    'set <identity>',
    'replace the permissions that the flags name, and keep the others',
    'set billing --hold billing/ --hold invoices/ --no-read',
    'set reports --hold reports/ --subject k8s=system:serviceaccount:reports:worker',
  )
  withGrantFlags(set)
  for (const permission of [...scopedPermissions, 'administer'])
    set.option(`--no-${permission}`, 'remove the permission')
  set
    .option('--subject <issuer=subject>', "a JWT subject, after its issuer's alias; repeatable", addSubject)
    .action(clusterAction(setFields))
  const rotate = subcommand(
    'rotate <identity>',
    'create the next key and print it once; by default, it has the lifetime of the newest key',
    'rotate billing --grace 1d > billing.key.new',
  )
  withKeyFlags(rotate)
    .option('--grace <duration>', 'let the other keys expire after this time (default: they stay valid)', duration({}))
    .action(
      clusterAction((cluster, name: string, flags: ConnectionFlags & KeyFlags & { readonly grace?: number }) =>
        createKey(cluster, `${pathOf(name)}/rotate`, {
          expires: flags.expires,
          note: flags.note,
          graceMs: flags.grace,
        }),
      ),
    )
  subcommand(
    'revoke <key-id|subject|identity>',
    'revoke a key, a JWT subject, or all of those of an identity; a revoked key can only release locks',
    'revoke 3f9c1a7be042',
  ).action(clusterAction((cluster, target: string) => endCredentials(cluster, target, 'revoke')))
  subcommand(
    'remove <key-id|subject|identity>',
    'delete a key, a JWT subject, or an identity with all of those',
    'remove 3f9c1a7be042',
  ).action(clusterAction((cluster, target: string) => endCredentials(cluster, target, 'remove')))
}

function addPolicyCommands(subcommand: Subcommand): void {
  subcommand('export', 'print the identities and issuers as JSON, without keys', 'export > policy.json')
    .option('--keys', 'include the hashes of the keys, as an access file does')
    .action(clusterAction(exportPolicy))
  subcommand(
    'apply <file>',
    'replace all identities and issuers with those in a file, or - for stdin; identities keep their keys unless the file lists keys',
    'apply policy.json --dry-run',
  )
    .option('--prune', 'delete the identities that the file lacks, with their keys')
    .option('--revision <number>', 'apply only if this is still the revision; required with keys', count({ min: 1 }))
    .option('--dry-run', 'only show what would change')
    .action(clusterAction(applyPolicy))
  subcommand(
    'replicate',
    'copy the identities of the access file into the cluster; from then on, nodes ignore those in their files',
    'replicate',
  ).action(
    clusterAction(async (cluster) => {
      const response = await post(cluster, '/v1/access/replicate', {}, isChange)
      const { revision, changed } = response
      const what = changed.identities.length === 0 ? 'were replicated already' : 'are now replicated'
      report(cluster, response, [
        `the identities ${what}, at revision ${revision}. Change them with \`holdfast identity\``,
      ])
    }),
  )
}

function addSubject(text: string, before: Subjects = {}): Subjects {
  const [, issuer, subject] = /^([^=]+)=(.+)$/.exec(text) ?? []
  if (issuer === undefined || subject === undefined)
    throw new InvalidArgumentError('Expected an alias and a subject, as in k8s=system:serviceaccount:billing:worker.')
  const subjects = new Map(Object.entries(before))
  return Object.fromEntries(subjects.set(issuer, [...(subjects.get(issuer) ?? []), subject]))
}

async function list(cluster: Cluster): Promise<void> {
  const { view, file } = await readIdentities(cluster)
  const { output } = cluster
  output.result(view, () => identityLines(file, view.lastUsed))
  if (view.revision === 0)
    output.remark('these identities come from the access file of one node, and are not replicated')
}

async function exportPolicy(cluster: Cluster, flags: ConnectionFlags & { readonly keys?: true }): Promise<void> {
  const { view, file } = await readIdentities(cluster)
  const policy = flags.keys ? file : withoutKeys(file)
  const { output } = cluster
  output.result(policy, () => [JSON.stringify(policy, null, 2)])
  output.remark(`exported revision ${view.revision}`)
}

async function applyPolicy(cluster: Cluster, path: string, flags: ApplyFlags): Promise<void> {
  const bytes = path === '-' ? await readStream(process.stdin) : readBytes(path)
  if (bytes === null) throw new Failure('usage', `${path} does not exist`)
  const { identities, issuers } = validate(`invalid policy ${path}`, () => parseAccessFile(decodeAccessFile(bytes)))
  const { revision, prune, dryRun } = flags
  const response = await post(cluster, '/v1/identities', { identities, issuers, revision, prune, dryRun }, isChange)
  report(cluster, response, changeLines(response, { isDryRun: dryRun === true }))
}

async function setFields(cluster: Cluster, name: string, flags: SetFlags): Promise<void> {
  const { administer, limit, subject: subjects } = flags
  const scopes = scopedPermissions.map((each) => [each, flags[each] === false ? [] : flags[each]])
  const body = { ...Object.fromEntries(scopes), administer, limit, subjects }
  if (Object.values(body).every((value) => value === undefined))
    throw new Failure('usage', 'there is nothing to set. Add a flag such as --hold, --no-hold or --limit')
  const response = await post(cluster, pathOf(name), body, isChange)
  report(cluster, response, changeLines(response, { isDryRun: false }))
}

async function createKey(cluster: Cluster, path: string, body: object): Promise<void> {
  makeStdoutPrivate()
  const response = await post(cluster, path, body, isNewKey)
  const { identity, id, key, expires } = response
  report(cluster, response, [key])
  const { output } = cluster
  const until = expires === null ? '' : `, valid until ${expires}`
  output.remark(printable(`created key ${id} for ${identity}${until}; it will not be shown again`))
}

async function endCredentials(cluster: Cluster, given: string, how: 'revoke' | 'remove'): Promise<void> {
  const target = credentialName(given)
  const response = await post(cluster, `/v1/access/${how}`, { target }, isCredentialsChange)
  const isDeleted = how === 'remove' && response.changed.identities.includes(target)
  report(cluster, response, [...endedLines(response, how), ...(isDeleted ? [`removed the identity ${target}`] : [])])
}

function changeLines(
  { revision, consequences }: Checked<typeof isChange>,
  { isDryRun }: { readonly isDryRun: boolean },
): readonly string[] {
  const lines = consequenceLines(consequences, { isDryRun })
  return [...lines, `${lines.length === 0 ? 'nothing differs; ' : ''}the revision is ${revision}`]
}

function report({ output }: Cluster, response: Checked<typeof isChange>, lines: readonly string[]): void {
  output.result(response, () => lines.map(printable))
  for (const warning of response.warnings) output.remark(printable(`warning: ${warning}`))
}

function pathOf(name: string): string {
  if (/^[A-Za-z0-9][\w.@:-]{0,63}$/.test(name)) return `/v1/identities/${encodeURIComponent(name)}`
  throw new Failure('usage', 'the name of an identity is a letter or digit, then up to 63 of A-Z a-z 0-9 . _ @ : -')
}

async function readIdentities(cluster: Cluster) {
  const view = await cluster.get('/v1/identities', { check: isView }).catch(explain)
  const { identities, issuers } = view
  return { view, file: validate('the node sent invalid identities', () => checkAccessFile({ identities, issuers })) }
}

function post<T>(cluster: Cluster, path: string, body: object, check: (value: unknown) => value is T): Promise<T> {
  return cluster.post(path, body, { check }).catch(explain)
}

/** Replaces the default advice, which is about locks. */
function explain(cause: unknown): never {
  if (!isHoldfastError(cause)) throw cause
  const fail = (ending: Failure['ending'], advice: string): never => {
    throw new Failure(ending, `${printable(descriptionOf(cause))}. ${advice}`, { cause })
  }
  if (cause.code === 'outcome_unknown') fail(cause.code, 'Run `holdfast identity ls` to see whether it took effect')
  if (cause.code === 'revision_stale') fail('refused', 'Export them again, and repeat your change')
  if (cause.code === 'not_found') throw new Failure('refused', printable(descriptionOf(cause)), { cause })
  throw cause
}
