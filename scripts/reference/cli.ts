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
    `Every command and flag of \`holdfast\`. \`holdfast COMMAND --help\` prints the same text. See
[Command line](../guides/command-line.md) for common tasks, and [Errors](errors.md#cli-exit-codes) for exit codes.
Write durations with a unit, such as \`500ms\`, \`3s\`, \`2m\` or \`1h\`.`,
    '## Commands',
    [...groups].map((group) => {
      const rows = subcommandsOf(program)
        .filter((command) => command.helpGroup() === group)
        .map((command) => [linkTo(command), sentence(program.createHelp().subcommandDescription(command))])
      return table([group.replace(/:$/, '') || 'Command', 'Description'], rows)
    }),
    '## Common flags',
    `Every command has these flags, unless its section says otherwise. Commands that contact the cluster read the access key and the CA certificate from
[environment variables](configuration.md#client-environment-variables).`,
    table(['Flag', 'Description'], common),
    commands.map((command, index) => formatCommand(command, common, commands.slice(0, index))),
  )
}

type Row = readonly [term: string, description: string]

const isSameRow = (a: Row) => (b: Row) => a[0] === b[0] && a[1] === b[1]

function formatCommand(command: Command, common: readonly Row[], earlier: readonly Command[]): string {
  const help = command.createHelp()
  const heading = `## ${pathOf(command)}`
  const { examples, remarks } = manPage.addedHelp(command)
  const exampleText = examples.replace(/^\s*Examples?:\n/, '').replaceAll(/^ {2}/gm, '')
  // An example that is only the name of the command repeats the usage.
  const exampleBlock = exampleText.trim() === pathOf(command) ? '' : codeBlock('text', exampleText)
  const summary = [
    sentence(command.description() || command.summary()),
    codeBlock('text', `${pathOf(command)} ${command.usage()}`),
  ]
  const examplesPart = exampleBlock === '' ? [] : ['Examples:', exampleBlock]
  if (command.name() === 'serve')
    return blocks(heading, summary, '[Configuration](configuration.md) lists all its flags.', examplesPart)
  const subcommands = subcommandsOf(command)
  const links = subcommands.length === 0 ? '' : `Commands: ${subcommands.map(linkTo).join(', ')}.`
  if (links !== '' && command.options.length === 0) return blocks(heading, summary, links, examplesPart)
  const options = optionsOf(command).filter((row) => !common.some(isSameRow(row)))
  const { source, repeated } = repeatedOptions(options, earlier)
  const parameters = help
    .visibleArguments(command)
    .map((one) => [code(one.name()), sentence(help.argumentDescription(one))])
  return blocks(
    heading,
    summary,
    table(['Argument or flag', 'Description'], [...parameters, ...options.filter((row) => !repeated.includes(row))]),
    source === undefined ? '' : `These flags work as in ${linkTo(source)}: ${flagsOf(repeated)}.`,
    describeMissing(common, command),
    links,
    examplesPart,
    codeBlock('text', remarks),
  )
}

/** Finds the earlier command that describes most of these options in the same words, if it has at least two. */
function repeatedOptions(
  options: readonly Row[],
  earlier: readonly Command[],
): { readonly source?: Command; readonly repeated: readonly Row[] } {
  const [best] = earlier
    .map((source) => ({ source, repeated: options.filter((row) => optionsOf(source).some(isSameRow(row))) }))
    .filter(({ repeated }) => repeated.length >= 2)
    .toSorted((a, b) => b.repeated.length - a.repeated.length)
  return best ?? { repeated: [] }
}

/** Returns an empty string if the command has all common flags. */
function describeMissing(common: readonly Row[], command: Command): string {
  const present = common.filter((row) => optionsOf(command).some(isSameRow(row)))
  if (present.length === common.length) return ''
  if (present.length === 0) return 'It has none of the [common flags](#common-flags).'
  return `Of the [common flags](#common-flags), it has only ${flagsOf(present)}.`
}

function flagsOf(rows: readonly Row[]): string {
  return rows.map(([flags]) => flags).join(', ')
}

function optionsOf(command: Command): readonly Row[] {
  const help = command.createHelp()
  const rowOf = (option: Option): Row => [code(option.flags), sentence(help.optionDescription(option))]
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
