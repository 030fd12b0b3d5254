/**
 * What a command sees of the world around it: two outputs, the environment, a clock, signals.
 * Commands get it as a value, so that a test can put another world in its place.
 */
import { isatty } from 'node:tty'
import pc from 'picocolors'
import { renderMessage, type MessageStyle, type MessageText } from '../base/message.js'
import { CommandFailure } from './failure.js'

export interface Output {
  write(text: string): void
  /** How commands in messages are spelled here: with the `--api` of this invocation, if any. */
  readonly style?: MessageStyle
  /** Whether this is a terminal. Only there text is coloured and repainted. */
  readonly terminal: boolean
  readonly columns: number
  readonly rows: number
  /** Calls back when the terminal changed its size, until the returned function is called. */
  onResize(then: () => void): () => void
}

/** Prints a message, which may contain commands, and a line break. */
export function printLine(output: Output, text: MessageText): void {
  output.write(`${renderMessage(text, output.style)}\n`)
}

export interface CommandContext {
  readonly out: Output
  readonly err: Output
  /** Standard input. */
  readonly input?: AsyncIterable<Uint8Array>
  /** Whether standard input is a terminal, where a program that `murmur lock` runs may ask for a password. */
  readonly typed: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** Epoch milliseconds. */
  wall(): number
  /**
   * Calls back at SIGINT, SIGTERM and SIGHUP, which then do not end the process, until the returned
   * function is called.
   */
  onStop(then: (signal: NodeJS.Signals) => void): () => void
  /**
   * Calls back when Ctrl-Z is about to halt the process, and again when that goes on, until the returned
   * function is called. Absent where there is no Ctrl-Z.
   */
  onHalt?(then: (isHalted: boolean) => void): () => void
  /**
   * Calls back with each key that is pressed, Ctrl-C among them but not Ctrl-Z, until the returned function is
   * called. Without a terminal it never calls back.
   */
  onKey(then: (key: string) => void): () => void
}

/** Does work that is told of Ctrl-C, in place of being ended by it. */
export async function stoppable<T>(
  context: CommandContext,
  work: (stop: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController()
  return work(stop.signal).finally(context.onStop(() => stop.abort()))
}

export type Colours = ReturnType<typeof pc.createColors>

/** Colours for a terminal whose user did not refuse them (no-color.org); plain text elsewhere. */
export function coloursFor(context: CommandContext): Colours {
  const refused = (context.env['NO_COLOR'] ?? '') !== '' || context.env['TERM'] === 'dumb'
  return pc.createColors(context.out.terminal && !refused)
}

export const plain: Colours = pc.createColors(false)

const STOPPING = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** A terminal that gives each key at once sends no signals for them. */
const CTRL_Z = '\u001a'
/** Of processes, such as this one and the shell script that called it: a terminal halts all of them. */
const OWN_GROUP = 0

/** The context of this process. */
export function ownContext(): CommandContext {
  return {
    out: outputOf(process.stdout),
    err: outputOf(process.stderr),
    // A getter, because Node opens standard input as soon as `process.stdin` is read.
    get input() {
      return process.stdin
    },
    typed: isatty(0),
    env: process.env,
    get cwd() {
      try {
        return process.cwd()
      } catch {
        throw new CommandFailure(
          'The working directory has been deleted. Change to another directory.',
        )
      }
    },
    wall: () => Date.now(),
    onStop(then) {
      for (const signal of STOPPING) process.on(signal, then)
      return () => {
        for (const signal of STOPPING) process.off(signal, then)
      }
    },
    onHalt(then) {
      const halt = (): void => {
        then(true)
        // SIGTSTP does not halt a process that listens to it.
        process.kill(process.pid, 'SIGSTOP')
      }
      const goOn = (): void => then(false)
      process.on('SIGTSTP', halt).on('SIGCONT', goOn)
      return () => void process.off('SIGTSTP', halt).off('SIGCONT', goOn)
    },
    onKey(then) {
      const { stdin } = process
      if (!isatty(0)) return () => undefined
      const heard = (text: Buffer): void => {
        for (const key of keysIn(text.toString()))
          if (key === CTRL_Z) {
            stdin.setRawMode(false)
            process.kill(OWN_GROUP, 'SIGTSTP')
          } else then(key)
      }
      // The shell has changed the terminal meanwhile, which Node does not know: it changes what it takes to be another mode.
      const goOn = (): void => void stdin.setRawMode(false).setRawMode(true)
      process.on('SIGCONT', goOn)
      stdin.setRawMode(true).on('data', heard)
      return () => {
        process.off('SIGCONT', goOn)
        stdin.off('data', heard).setRawMode(false).pause()
      }
    },
  }
}

/** The keys in one piece of input. An arrow, for example, comes as an escape sequence. */
function keysIn(text: string): readonly string[] {
  return text.match(/\u001b\[[0-9;]*[A-Za-z~]|[^]/g) ?? []
}

function outputOf(stream: NodeJS.WriteStream): Output {
  return {
    write: (text) => void stream.write(text),
    // On a pipe `isTTY` is missing, whatever its type says, and picocolors takes undefined in CI for true.
    // A dumb one, as in Emacs, shows what would move its cursor as text.
    terminal: 'isTTY' in stream && stream.isTTY && process.env['TERM'] !== 'dumb',
    // A terminal that does not know its size, such as a serial console, says 0.
    get columns() {
      return stream.isTTY && stream.columns > 0 ? stream.columns : 80
    },
    get rows() {
      return stream.isTTY && stream.rows > 0 ? stream.rows : 24
    },
    onResize(then) {
      stream.on('resize', then)
      return () => void stream.off('resize', then)
    },
  }
}
