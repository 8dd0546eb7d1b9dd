// Generates the man page holdfast(1) from the command and setting definitions, so that it matches `--help`.
import { exitCodes } from '../../../build/src/cli/common/exit-codes.js'
import { createProgram } from '../../../build/src/cli/program.js'
import { options } from '../../../build/src/server/flags.js'
import { exitCodes as nodeExitCodes } from '../../../build/src/server/exit-codes.js'

const files = {
  '/etc/holdfast/node.conf': 'settings of holdfast.service',
  '/etc/holdfast/NAME.conf': 'settings of holdfast@NAME.service',
  '/var/lib/holdfast': 'the data directories of the nodes',
  '/usr/share/doc/holdfast': 'the manual',
}

const program = await createProgram()

export function manPage({ version, date }) {
  const lines = [
    `.TH HOLDFAST 1 ${date.toISOString().slice(0, 10)} "Holdfast ${version}"`,
    ...['.nh', '.ad l'],
    ...['.SH NAME', 'holdfast \\- distributed lock store'],
    ...['.SH SYNOPSIS', '.B holdfast', '.I command', '[options] [arguments]'],
    ...['.SH DESCRIPTION', text(program.description())],
    ...['.SH COMMANDS', ...commandsOf(program, 'holdfast')],
    ...['.SH NODE CONFIGURATION', 'holdfast serve reads these flags or, where a flag is absent, the variable.'],
    ...options.map(({ flag, variable, meaning, byDefault }) =>
      item(`--${flag}, ${variable}`, `${meaning} (default: ${byDefault})`),
    ),
    ...['.SH EXIT STATUS', 'The exit code of the command that ran under a lock. Otherwise 0, or:', ...codes(exitCodes)],
    ...['.PP', 'A node exits with 0 after a graceful shutdown, or:', ...codes(nodeExitCodes)],
    ...['.SH FILES', ...Object.entries(files).map(([path, meaning]) => item(path, meaning))],
  ]
  return `${lines.join('\n')}\n`
}

function commandsOf(parent, path) {
  return parent.commands.flatMap((command) => {
    const help = command.createHelp()
    const name = `${path} ${command.name()}`
    const { examples, remarks } = addedHelp(command)
    return [
      `.SS ${text(`${name} ${command.usage()}`)}`,
      text(command.description() || command.summary()),
      ...verbatim(examples),
      ...help.visibleArguments(command).map((one) => item(one.name(), help.argumentDescription(one))),
      ...command.options.filter(({ hidden }) => !hidden).map((one) => item(one.flags, help.optionDescription(one))),
      ...verbatim(remarks),
      ...commandsOf(command, name),
    ]
  })
}

/** Returns the custom text that `--help` prints before and after Commander's generated help. */
export function addedHelp(command) {
  let whole = ''
  command.configureOutput({ writeOut: (part) => (whole += part) }).outputHelp()
  const [examples, remarks] = whole.split(command.helpInformation())
  return { examples, remarks }
}

function verbatim(block) {
  return block.trim() === '' ? [] : ['.PP', '.nf', text(block.replace(/^\n+/, '').trimEnd()), '.fi']
}

function codes(table) {
  return Object.values(table)
    .sort((a, b) => a.code - b.code)
    .map(({ code, meaning }) => item(String(code), meaning))
}

function item(term, meaning) {
  return `.TP\n\\fB${text(term)}\\fR\n${text(meaning)}`
}

/**
 * Escapes text for roff, and prevents typographic dashes and quotes, which would break commands pasted into a shell.
 */
function text(plain) {
  const escapes = { '\\': '\\e', '-': '\\-', "'": '\\(aq', '"': '\\(dq', '~': '\\(ti', '`': '' }
  return plain.replaceAll(/[\\'"~`-]/g, (sign) => escapes[sign]).replaceAll(/^\./gm, '\\&.')
}
