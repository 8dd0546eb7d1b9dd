// Generates cli.md from the commands of the CLI, with the same texts as `--help`.
import type { Command, Option } from 'commander'
import { createProgram } from '../../src/cli/program.ts'
import { anchorOf, blocks, code, codeBlock, page, sentence, table } from './markdown.ts'

const manPage: { addedHelp(command: Command): { examples: string; remarks: string } } = await import(
  import.meta.resolve('../pack/debian/man-page.mjs')
)
const program = await createProgram()

export function cliPage(): string {
  const commands = subcommandsOf(program).flatMap(withDescendants)
  const common = commonOptions(commands)
  const groups = new Set(subcommandsOf(program).map((command) => command.helpGroup()))
  return page(
    'CLI reference',
    'the commands in src/cli',
    `Every command and flag of \`holdfast\`. \`holdfast COMMAND --help\` describes them too. See
[Command line](../guides/command-line.md) for common tasks, [Process supervision](run.md) for signals, and [Errors](errors.md#cli-exit-codes) for exit codes.
Write durations with a unit, such as \`500ms\`, \`3s\`, \`2m\` or \`1h\`.

Unless its command says otherwise, \`<name>\` is the name of a lock or job, \`<group>\` that of a partition group, and \`<id>\` a member ID.
Everything after \`--\` is the command to run, with its arguments.`,
    '## Commands',
    [...groups].map(formatGroup).join('\n'),
    '## Common flags',
    `Most commands have these flags. Commands that contact the cluster read the access key and the CA certificate from
[environment variables](configuration.md#client-environment-variables).`,
    table(['Flag', 'Description'], common),
    describeExceptions(common, commands),
    commands.map((command, index) => formatCommand(command, common, commands.slice(0, index))),
  )
}

function formatGroup(group: string): string {
  const commands = subcommandsOf(program).filter((command) => command.helpGroup() === group)
  return `- **${group}** ${commands.map(linkTo).join(', ')}`
}

/** The sections of the help that the manual has on the pages which the introduction links to. */
const sectionsElsewhere = /^(Signals|Exit codes, other than those of the command):\n( {2}.*\n?|\n)*/gm

/** The commands whose full description repeats another page. They get their summary, and a link to that page. */
const guides: Readonly<Record<string, string>> = {
  'holdfast revoke': '[Revoke a lock](../guides/revoking.md#revoke-a-lock)',
  'holdfast break': '[Break a lock](../guides/revoking.md#break-a-lock)',
  'holdfast pause': '[Pausing](../guides/pausing.md)',
  'holdfast can-stop': '[The can-stop check](nodes.md#the-can-stop-check)',
  'holdfast members': '[Membership](../operations/membership.md)',
  'holdfast replace-disk': '[Replace a disk](../operations/membership.md#replace-a-lost-or-damaged-disk)',
  'holdfast finalize-upgrade': '[Finalize an upgrade](../operations/upgrading.md#finalize-an-upgrade)',
  'holdfast recover': '[Recover from quorum loss](../operations/recovery.md)',
  'holdfast quarantine': '[The quarantine](../operations/recovery.md#the-quarantine)',
}

/** The descriptions of arguments that the introduction gives for all commands. */
const commonArguments =
  /^(Lock name|Job (\(lock\) )?name|Group name|Name of the partition group|Member ID|Command to run .*|The command and .*)\.$/

type Row = readonly [term: string, description: string]

const isSameRow = (a: Row) => (b: Row) => a[0] === b[0] && a[1] === b[1]

function formatCommand(command: Command, common: readonly Row[], earlier: readonly Command[]): string {
  const help = command.createHelp()
  const heading = `## ${pathOf(command)}`
  const description = describeCommand(command)
  const subcommands = subcommandsOf(command)
  const links = subcommands.length === 0 ? '' : `Commands: ${subcommands.map(linkTo).join(', ')}.`
  // The usage and the examples of a mere group of commands are those of its subcommands.
  if (isMereGroup(command)) return blocks(heading, description, links)
  const exampleText = manPage
    .addedHelp(command)
    .examples.replace(/^\s*Examples?:\n/, '')
    .replaceAll(/^ {2}/gm, '')
  // An example that has only a command and plain words repeats the usage.
  const exampleBlock = /^[\w ]+(\b-\b[\w ]+)*$/.test(exampleText.trim()) ? '' : codeBlock('text', exampleText)
  const summary = [description, codeBlock('text', `${pathOf(command)} ${command.usage()}`)]
  const examplesPart = exampleBlock === '' ? [] : ['Examples:', exampleBlock]
  if (command.name() === 'serve')
    return blocks(heading, summary, '[Configuration](configuration.md) lists all its flags.', examplesPart)
  const options = optionsOf(command).filter((row) => !common.some(isSameRow(row)))
  const { source, repeated } = repeatedOptions(command, options, earlier)
  const parameters = help
    .visibleArguments(command)
    .map((one): Row => [code(one.name()), sentence(help.argumentDescription(one))])
    .filter(([, text]) => !commonArguments.test(text))
  return blocks(
    heading,
    summary,
    table(['Argument or flag', 'Description'], [...parameters, ...options.filter((row) => !repeated.includes(row))]),
    source === undefined ? '' : `As in ${linkTo(source)}: ${flagsOf(repeated)}.`,
    links,
    examplesPart,
    formatRemarks(command, earlier),
  )
}

function describeCommand(command: Command): string {
  const guide = guides[pathOf(command)]
  if (guide === undefined) return sentence(command.description() || command.summary())
  return `${sentence(command.summary())} See ${guide}.`
}

/** Formats the text at the end of the help. A last paragraph that an earlier command has too becomes a link. */
function formatRemarks(command: Command, earlier: readonly Command[]): string {
  const paragraphs = remarksOf(command)
  const last = paragraphs.at(-1)
  const source = last === '' ? undefined : earlier.find((other) => remarksOf(other).at(-1) === last)
  if (source === undefined) return codeBlock('text', paragraphs.join('\n\n'))
  const own = codeBlock('text', paragraphs.slice(0, -1).join('\n\n'))
  return blocks(own, `The last paragraph of ${linkTo(source)} applies too.`)
}

function remarksOf(command: Command): readonly string[] {
  return manPage.addedHelp(command).remarks.replaceAll(sectionsElsewhere, '').trim().split('\n\n')
}

/**
 * Finds the earlier command that describes most of these options in the same words. It must have at least two of them,
 * unless both commands are subcommands of the same one.
 */
function repeatedOptions(
  command: Command,
  options: readonly Row[],
  earlier: readonly Command[],
): { readonly source?: Command; readonly repeated: readonly Row[] } {
  const isSibling = (other: Command): boolean => other.parent === command.parent && other.parent !== program
  const [best] = earlier
    .map((source) => ({ source, repeated: options.filter((row) => optionsOf(source).some(isSameRow(row))) }))
    .filter(({ source, repeated }) => repeated.length >= (isSibling(source) ? 1 : 2))
    .toSorted((a, b) => b.repeated.length - a.repeated.length)
  return best ?? { repeated: [] }
}

/** Lists the commands that lack common flags, by the flags that they have. */
function describeExceptions(common: readonly Row[], commands: readonly Command[]): readonly string[] {
  const withFlags = commands.filter((command) => !isMereGroup(command))
  const byFlags = Map.groupBy(withFlags, (command) =>
    flagsOf(common.filter((row) => optionsOf(command).some(isSameRow(row)))),
  )
  byFlags.delete(flagsOf(common))
  return [...byFlags].map(
    ([flags, members]) =>
      `These commands have ${flags === '' ? 'none of them' : `only ${flags}`}: ${members.map(linkTo).join(', ')}.`,
  )
}

function isMereGroup(command: Command): boolean {
  return subcommandsOf(command).length > 0 && command.options.length === 0
}

function flagsOf(rows: readonly Row[]): string {
  return rows.map(([flags]) => flags).join(', ')
}

function optionsOf(command: Command): readonly Row[] {
  const help = command.createHelp()
  // A switch is off unless it is given.
  const describe = (option: Option): string => help.optionDescription(option).replace(' (default: false)', '')
  const rowOf = (option: Option): Row => [code(option.flags), sentence(describe(option))]
  return command.options.filter(({ hidden }) => !hidden).map(rowOf)
}

/** The flags that more than a third of the commands have, with the same description. */
function commonOptions(commands: readonly Command[]): readonly Row[] {
  const all = commands.flatMap(optionsOf)
  return all.filter(
    (row, index) => all.findIndex(isSameRow(row)) === index && all.filter(isSameRow(row)).length > commands.length / 3,
  )
}

function subcommandsOf(parent: Command): readonly Command[] {
  return parent
    .createHelp()
    .visibleCommands(parent)
    .filter((command) => command.name() !== 'help')
}

function withDescendants(command: Command): readonly Command[] {
  return [command, ...subcommandsOf(command).flatMap(withDescendants)]
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}

function linkTo(command: Command): string {
  return `[${code(pathOf(command))}](#${anchorOf(pathOf(command))})`
}
