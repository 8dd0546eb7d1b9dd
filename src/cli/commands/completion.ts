// `holdfast completion bash|zsh`: generates completion scripts from the command definitions, so they are always up to
// date. The words after `--` belong to another program, and the shell completes them as a separate command line.
import { Argument } from 'commander'
import type { Command } from 'commander'
import { withExamples } from '../common/flags.ts'
import { writeOut } from '../output/output.ts'

const shells = ['bash', 'zsh'] as const

export function addCompletion(program: Command): void {
  withExamples(
    program.command('completion'),
    'eval "$(holdfast completion bash)"                        # in ~/.bashrc',
    'holdfast completion zsh > "${fpath[1]}/_holdfast"         # once',
  )
    .summary('print a shell completion script')
    .description('Print a script that completes holdfast commands and flags in bash or zsh.')
    .addArgument(new Argument('<shell>', 'target shell').choices(shells))
    .action((shell: (typeof shells)[number]) => {
      writeOut(shell === 'bash' ? bashScript(program) : zshScript(program))
    })
}

interface Flag {
  readonly long: string
  readonly about: string
  readonly takesValue: boolean
}

interface Subcommand {
  readonly name: string
  readonly about: string
  readonly flags: readonly Flag[]
  readonly choices: readonly string[]
  readonly runsCommand: boolean
}

function subcommandsOf(program: Command): readonly Subcommand[] {
  const help = program.createHelp()
  return help.visibleCommands(program).map((command) => ({
    name: command.name(),
    about: help.subcommandDescription(command),
    flags: [command, ...command.commands]
      .flatMap((each) => help.visibleOptions(each))
      .filter(({ long }, at, all) => all.findIndex((first) => first.long === long) === at)
      .flatMap(({ long, description, required, optional }) =>
        long === undefined || long === null ? [] : [{ long, about: description, takesValue: required || optional }],
      ),
    choices: [
      ...command.commands.map((each) => each.name()),
      ...command.registeredArguments.flatMap(({ argChoices }) => argChoices ?? []),
    ],
    runsCommand: command.registeredArguments.some((argument) => argument.name() === 'command'),
  }))
}

export function bashScript(program: Command): string {
  const verbs = subcommandsOf(program)
  const words = (list: readonly string[]): string => list.join(' ')
  const flagsWithValue = [
    ...new Set(verbs.flatMap(({ flags }) => flags.filter(({ takesValue }) => takesValue)).map(longOf)),
  ]
  const cases = verbs.map(
    ({ name, flags, choices }) => `    ${name}) words='${words([...flags.map(longOf), ...choices])}' ;;`,
  )
  return `# bash completion for holdfast
_holdfast() {
  local word=\${COMP_WORDS[COMP_CWORD]} before=\${COMP_WORDS[COMP_CWORD-1]} verb=\${COMP_WORDS[1]} words i
  COMPREPLY=()
  # The words after -- are a separate command.
  for ((i = 2; i < COMP_CWORD; i++)); do
    if [[ \${COMP_WORDS[i]} == -- ]]; then
      if declare -F _command_offset >/dev/null; then _command_offset $((i + 1))
      elif ((COMP_CWORD == i + 1)); then COMPREPLY=($(compgen -c -- "$word"))
      else COMPREPLY=($(compgen -f -- "$word")); fi
      return
    fi
  done
  case $before in
    ${flagsWithValue.join('|')}) return ;;
  esac
  if ((COMP_CWORD == 1)); then
    COMPREPLY=($(compgen -W '${words(verbs.map(({ name }) => name))}' -- "$word"))
    return
  fi
  case $verb in
${cases.join('\n')}
    *) return ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}
complete -o default -F _holdfast holdfast
`
}

export function zshScript(program: Command): string {
  const verbs = subcommandsOf(program)
  // `-S` makes zsh stop completing our flags after `--`.
  const cases = verbs.map((verb) => `      ${verb.name}) _arguments -s -S ${zshArguments(verb).join(' ')} ;;`)
  return `#compdef holdfast
# zsh completion for holdfast
_holdfast() {
  local context state state_descr line
  typeset -A opt_args
  _arguments -C '1:command:->verb' '*::argument:->rest'
  case $state in
    verb)
      local -a verbs
      verbs=(
${verbs.map(({ name, about }) => `        ${shellQuote(`${name}:${about}`)}`).join('\n')}
      )
      _describe -t commands command verbs
      ;;
    rest)
      case $words[1] in
${cases.join('\n')}
      esac
      ;;
  esac
}
if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
`
}

function zshArguments({ flags, choices, runsCommand }: Subcommand): readonly string[] {
  const flagSpecs = flags.map(({ long, about, takesValue }) => {
    const text = about.replaceAll(/[[\]:\\]/g, '\\$&')
    return shellQuote(takesValue ? `${long}=[${text}]: :` : `${long}[${text}]`)
  })
  if (choices.length > 0) return [...flagSpecs, shellQuote(`1: :(${choices.join(' ')})`)]
  // With three colons, zsh completes the remaining words as a separate command line.
  return runsCommand ? [...flagSpecs, shellQuote('1: :'), shellQuote('*:::command:_normal')] : flagSpecs
}

function shellQuote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`
}

function longOf({ long }: Flag): string {
  return long
}
