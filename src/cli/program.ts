import { Command, CommanderError } from 'commander'
import { withoutPasswords } from '../base/input/text.js'
import { version } from '../base/version.js'
import { addArgumentRules } from './arguments.js'
import { report, WRONG_USAGE } from './exit.js'
import { flushLines } from './output.js'

/**
 * The commands, under their headings in the help. Each is loaded only when it is used, because loading all of them
 * takes a third of the startup time.
 */
const GROUPS: Record<string, Record<string, () => Promise<Command>>> = {
  'Try it:': {
    demo: async () => (await import('./demo/command.js')).demoCommand(),
    draw: async () => (await import('./draw/command.js')).drawCommand(),
    chat: async () => (await import('./chat.js')).chatCommand(),
  },
  'Send and receive:': {
    pub: async () => (await import('./topics/pub.js')).pubCommand(),
    sub: async () => (await import('./topics/sub.js')).subCommand(),
    request: async () => (await import('./topics/request.js')).requestCommand(),
    send: async () => (await import('./files/send.js')).sendCommand(),
    receive: async () => (await import('./files/receive.js')).receiveCommand(),
    pipe: async () => (await import('./pipe/command.js')).pipeCommand(),
  },
  'Deploy:': {
    probe: async () => (await import('./probe.js')).probeCommand(),
    key: async () => (await import('./key.js')).keyCommand(),
    serve: async () => (await import('./serve.js')).serveCommand(),
    witness: async () => (await import('./witness.js')).witnessCommand(),
  },
  'Inspect:': {
    top: async () => (await import('./top/command.js')).topCommand(),
    state: async () => (await import('./state.js')).stateCommand(),
    log: async () => (await import('./log.js')).logCommand(),
  },
  'Maintain and recover:': {
    remove: async () => (await import('./remove.js')).removeCommand(),
    reconfigure: async () => (await import('./reconfigure.js')).reconfigureCommand(),
    backup: async () => (await import('./backup.js')).backupCommand(),
    restore: async () => (await import('./restore.js')).restoreCommand(),
    reform: async () => (await import('./reform.js')).reformCommand(),
  },
  'Measure and test:': {
    bench: async () => (await import('./bench/command.js')).benchCommand(),
    sim: async () => (await import('./sim.js')).simCommand(),
  },
}

/**
 * Runs the command line and sets the exit code.
 * @param args  the arguments without the program's name
 */
export async function run(args: readonly string[]): Promise<void> {
  try {
    const program = await programFor(args[0])
    // An option after the name of a demo belongs to that demo, even if plain `demo` has one of the same name.
    if (args[0] === 'demo' && !args[1]?.startsWith('-'))
      for (const command of [program, ...program.commands]) command.enablePositionalOptions()
    await program.parseAsync(args, { from: 'user' }).finally(flushLines)
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : WRONG_USAGE
    else process.exitCode = report(error)
  }
}

/** @param wanted  the name of the command. If there is no such command, all are loaded, for the help and for hints. */
async function programFor(wanted: string | undefined): Promise<Command> {
  const program = new Command('tutti')
    .description('Reliable, ordered group messaging over UDP multicast')
    .version(version)
    .exitOverride()
    .configureOutput({
      // The value of an unknown option may be a secret, as in --secret=TEXT. A URL may have a password.
      outputError: (text, write) =>
        write(withoutPasswords(text.replace(/^(error: unknown option '[^=']*)=.*'/s, "$1'"))),
    })
    .addHelpText(
      'after',
      `
Examples:
  tutti demo                      see five members work in spite of lost packets
  tutti demo --web                watch the protocols as diagrams in a browser
  tutti chat lobby --name alice   chat with others on the local network
  tutti probe                     check whether multicast works on this machine

Exit codes: 0 done, 1 failed, 2 wrong usage.`,
    )

  const isKnown = Object.values(GROUPS).some(commands => Object.hasOwn(commands, wanted ?? ''))
  for (const [heading, commands] of Object.entries(GROUPS)) {
    for (const [name, load] of Object.entries(commands))
      if (name === wanted || !isKnown)
        program.addCommand(
          addArgumentRules(await load())
            .copyInheritedSettings(program)
            .helpGroup(heading),
        )
  }
  return program
    .commandsGroup('Help:')
    .helpCommand('help [command]', 'show the arguments and options of a command')
    .configureHelp({ subcommandTerm: command => command.name() })
}
