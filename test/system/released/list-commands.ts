// A script that prints the commands and flags that a CLI accepts, hidden ones and aliases included, one per line. Its
// argument is the CLI's main file. It intercepts commander's parser, so it does not depend on help texts.
import { existsSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type { Command } from 'commander'

function namesOf(command: Command, path: string): readonly string[] {
  // Commander adds `--help` and `help` only to the visible lists.
  const help = command.createHelp()
  const options = new Set([...command.options, ...help.visibleOptions(command)])
  const children = new Set([...command.commands, ...help.visibleCommands(command)])
  return [
    `command ${path}`,
    ...[...options].flatMap(({ short, long, required }) =>
      [short, long].flatMap((flag) => (flag ? [`flag ${path} ${flag}${required ? ' VALUE' : ''}`] : [])),
    ),
    ...[...children].flatMap((child) =>
      [child.name(), ...child.aliases()].flatMap((name) => namesOf(child, `${path} ${name}`)),
    ),
  ]
}

const [main = ''] = process.argv.splice(2)
const commander: { Command: typeof Command } = createRequire(realpathSync(main))('commander')
commander.Command.prototype.parseAsync = function () {
  const names = namesOf(this, 'holdfast')
  return new Promise(() => process.stdout.write(names.join('\n'), () => process.exit()))
}
// Where the main file runs a bundle with its own copy of commander, run the module from which the bundle is made.
const unbundled = join(dirname(main), 'start.js')
if (existsSync(unbundled)) await (await import(unbundled)).start()
else await import(main)
