/**
 * `debros completion`: scripts for shells. On each Tab, they ask this program for the possible next words, so they
 * always know the commands and options of the installed version.
 */
import { Argument, type Command, type Option } from 'commander'
import type { CommandContext } from './command-context.ts'

const SHELLS = ['bash', 'zsh', 'fish'] as const
type Shell = (typeof SHELLS)[number]

/** The completion script for each shell. All fall back to file names if there are no suggestions. */
const SCRIPTS: Readonly<Record<Shell, string>> = {
  bash: `_debros() {
  local IFS=$'\\n' word=\${COMP_WORDS[COMP_CWORD]}
  COMPREPLY=($(compgen -W "$("$1" completion next bash -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)" -- "$word"))
}
complete -o default -F _debros debros`,
  zsh: `#compdef debros
_debros() {
  local -a found
  found=("\${(@f)$("$words[1]" completion next zsh -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n "$found" ]]; then _describe debros found; else _files; fi
}
compdef _debros debros`,
  fish: `function __debros_next
  set -l found (debros completion next fish -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)
  if test -n "$found"
    printf '%s\\n' $found
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c debros -f -k -a '(__debros_next)'`,
}

const HELP = `
Examples:
  $ echo 'source <(debros completion bash)' >> ~/.bashrc
  $ echo 'source <(debros completion zsh)' >> ~/.zshrc     after compinit
  $ debros completion fish > ~/.config/fish/completions/debros.fish
`

/** `load(name)` returns a program with just that command registered, or with all commands if the name is unknown. */
export function addCompletionCommand(
  { program, io }: CommandContext,
  load: (name: string | undefined) => Promise<Command>,
): void {
  const completion = program
    .command('completion')
    .summary('print a completion script for bash, zsh or fish')
    .description('Prints a script for tab completion of commands and options.')
    .addHelpText('after', HELP)
  for (const shell of SHELLS) {
    completion
      .command(shell)
      .description(`Prints the script for ${shell}.`)
      .action(() => io.out(SCRIPTS[shell]))
  }
  completion
    .command('next', { hidden: true })
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .argument('[words...]')
    .action(async (shell: Shell, words: readonly string[]) => {
      const found = nextWords(await load(words.length > 1 ? words[0] : undefined), words)
      if (found.length > 0) io.out(found.map((word) => FORMATS[shell](word)).join('\n'))
    })
}

interface Candidate {
  readonly text: string
  readonly description: string
}

const FORMATS: Readonly<Record<Shell, (candidate: Candidate) => string>> = {
  bash: ({ text }) => text,
  zsh: ({ text, description }) => `${text.replaceAll(':', '\\:')}:${description}`,
  fish: ({ text, description }) => `${text}\t${description}`,
}

/** Returns the completions for the last word. */
function nextWords(program: Command, words: readonly string[]): readonly Candidate[] {
  const before = words.slice(0, -1)
  const word = words.at(-1) ?? ''
  let command = program
  for (const name of before) command = command.commands.find((one) => one.name() === name) ?? command
  const help = command.createHelp()
  const options = help.visibleOptions(command)
  const value = options.find((option) => option.required && isNamed(option, before.at(-1)))
  const found =
    value !== undefined
      ? (value.argChoices ?? []).map((text) => ({ text, description: '' }))
      : word.startsWith('-')
        ? options.map((option) => ({
            text: option.long ?? option.short ?? '',
            description: option.description,
          }))
        : help
            .visibleCommands(command)
            .map((one) => ({ text: one.name(), description: one.summary() || one.description() }))
  return found.filter(({ text }) => text.startsWith(word))
}

function isNamed({ short, long }: Option, word: string | undefined): boolean {
  return word !== undefined && (word === short || word === long)
}
