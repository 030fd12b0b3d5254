/**
 * Runs a module as an external program in any language, with a line protocol on stdin and stdout.
 * One process serves all nodes. Virtual time stops while it computes, so runs stay reproducible.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Crash, Mistake } from './cluster.ts'
import { Part, type Start } from './node.ts'
import { Pipes, type NoLine } from './pipes.ts'
import {
  doneLine,
  lineOf,
  parseLine,
  eventLine,
  type Effect,
  type Output,
  type Step,
} from './protocol.ts'
import type { Row } from './row.ts'

/** How to build and run a program. Commands are split at spaces, and run without a shell. */
export interface Recipe {
  /** The working directory of both commands, relative to the repository root. */
  readonly folder: string
  /** Runs before the checks. */
  readonly build?: string
  readonly run: string
  /** The timeout for one step. */
  readonly stepTimeout?: Millis
}

/** A wrapped module: an instance in chapter 19, or a factory in chapter 20. */
type Inner = Part | ((start: Start) => Part)

export type ProgramPart = new (start: Start, inner?: Inner) => Part

/** The functions that the course offers to a chapter's program. */
export interface Functions {
  /** The valid calls, for an error message. */
  readonly forms: string
  /** Returns undefined if the call is invalid. */
  readonly call: (words: readonly string[]) => readonly Word[] | undefined
}

type Word = string | number

/** Stores a row, and calls `then` once the stored version is durable. */
type Keep = (row: Row, then: () => void) => void

/** What a program can use during a step. */
interface Services {
  readonly wrapped: WrappedModule | undefined
  readonly functions: Functions | undefined
  readonly keep: Keep | undefined
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const STEP_TIMEOUT_MS = 10_000
/** The most lines per step. More indicates an endless loop. */
const MAX_LINES_PER_STEP = 10_000

/** The recipes of all programs registered so far. */
export const recipes: Recipe[] = []
const started = new Set<ProgramProcess>()

/** Stops all programs, discarding their state. The next run restarts them. */
export function endPrograms(): void {
  for (const running of started) running.end()
}

process.on('exit', endPrograms)

/** @returns a class that `mine/node.ts` can use like a module written in TypeScript */
export function program(recipe: Recipe): ProgramPart {
  const running = register(recipe)
  return class extends ExternalModule {
    constructor(start: Start, inner?: Inner) {
      super(running, start, { inner })
    }
  }
}

/** Adds a program to those that are built before the checks, and returns its process. */
export function register(recipe: Recipe): ProgramProcess {
  recipes.push(recipe)
  return new ProgramProcess(recipe)
}

/** Builds a program, with the compiler's output on stderr. Returns an error message on failure. */
export function built({ folder, build }: Recipe): string | undefined {
  const cwd = resolve(ROOT, folder)
  if (!existsSync(cwd))
    return `There is no folder ${folder}: correct \`folder\` in the module's file in mine/.`
  if (build === undefined) return undefined
  const [tool = '', ...words] = wordsOf(build)
  const { error, status } = spawnSync(tool, words, { cwd, stdio: ['ignore', 2, 2] })
  if (error !== undefined) return `\`${tool}\` cannot be started: install it, or add it to PATH.`
  return status === 0 ? undefined : `\`${build}\` failed in ${folder}: fix the errors above.`
}

/** The process of a program. It starts on demand, and restarts after an error. */
class ProgramProcess {
  /** The number of module instances created, which also gives each its ID. */
  parts = 0
  private readonly recipe: Recipe
  private pipes: Pipes | undefined
  /** A cached timeout error, so that later checks do not wait for a hung program again. */
  private silence: Crash | undefined

  constructor(recipe: Recipe) {
    this.recipe = recipe
  }

  /** Runs one step of a module. */
  step(line: string, services: Services): [Effect[], wakeAt: Millis] {
    return this.exchange(line, (pipes) => this.readStep(pipes, line, services))
  }

  /**
   * Calls a function of the program.
   * @param form the expected response, for an error message
   * @param parse returns undefined if the response is invalid
   * @param functions what the program may call before it returns
   */
  call<T>(
    words: readonly Word[],
    form: string,
    parse: (words: readonly string[]) => T | undefined,
    functions?: Functions,
  ): T {
    const line = lineOf(['call', ...words])
    return this.exchange(line, (pipes) => {
      let [text, output] = this.read(pipes, line)
      for (let count = 0; functions !== undefined && output.verb === 'call'; count++) {
        if (count === MAX_LINES_PER_STEP)
          throw this.mistake(line, `made ${count} calls without \`return\`. Look for a loop.`)
        const returned = functions.call(output.words)
        if (returned === undefined)
          throw this.mistake(line, `wrote ${quoted(text)}. Write ${functions.forms}.`)
        pipes.write(lineOf(['return', ...returned]))
        ;[text, output] = this.read(pipes, line)
      }
      const result = output.verb === 'return' ? parse(output.words) : undefined
      if (result === undefined) throw this.mistake(line, `wrote ${quoted(text)}. Write ${form}.`)
      this.expectNoMore(pipes, line, 'return')
      return result
    })
  }

  end(): void {
    started.delete(this)
    this.pipes?.end()
    this.pipes = undefined
  }

  mistake(line: string, what: string): Mistake {
    return new Mistake(this.describe(line, what))
  }

  /** Quotes the whole input line as it was written, because any of its words may be the cause. */
  private describe(line: string, what: string): string {
    return `\`${this.recipe.run}\` was given "${line.slice(0, -1)}", and ${what}`
  }

  /** Writes a line and reads the response. After any error, the process is not used again. */
  private exchange<T>(line: string, readResponse: (pipes: Pipes) => T): T {
    if (this.silence !== undefined) throw this.silence
    const { run, folder, stepTimeout = STEP_TIMEOUT_MS } = this.recipe
    const pipes = (this.pipes ??= new Pipes(wordsOf(run), resolve(ROOT, folder), stepTimeout))
    started.add(this)
    try {
      pipes.write(line)
      return readResponse(pipes)
    } catch (thrown) {
      this.end()
      throw thrown
    }
  }

  private readStep(
    pipes: Pipes,
    line: string,
    { wrapped, functions, keep }: Services,
  ): [Effect[], wakeAt: Millis] {
    const effects: Effect[] = []
    for (let count = 0; count < MAX_LINES_PER_STEP; count++) {
      const [text, output] = this.read(pipes, line)
      const reject = (advice: string): never => {
        throw this.mistake(line, `wrote ${quoted(text)}. ${advice}`)
      }
      if (output.verb === 'done') {
        this.expectNoMore(pipes, line, 'done')
        return [effects, output.wakeAt]
      }
      if (output.verb === 'return') reject('A step ends with `done`.')
      else if (output.verb === 'inner') {
        const advice = 'Give it an inner module in mine/node.ts, and write `inner start` first.'
        pipes.write(wrapped?.answer(output.step) ?? reject(advice))
      } else if (output.verb === 'call') {
        const { call, forms } = functions ?? reject('This chapter has no functions to call.')
        pipes.write(lineOf(['return', ...(call(output.words) ?? reject(`Write ${forms}.`))]))
      } else if (output.verb === 'keep' && keep === undefined)
        reject('Only chapter 25 stores rows: write `save KEY TEXT`.')
      else effects.push(output)
    }
    throw this.mistake(line, `wrote ${MAX_LINES_PER_STEP} lines without \`done\`. Look for a loop.`)
  }

  private read(pipes: Pipes, line: string): [string, Exclude<Output, { verb: 'malformed' }>] {
    const text = pipes.read()
    if (typeof text !== 'string') throw this.without(line, text)
    const output = parseLine(text)
    if (output.verb === 'malformed')
      throw this.mistake(line, `wrote ${quoted(text)}. ${output.advice}`)
    return [text, output]
  }

  private expectNoMore({ unread }: Pipes, line: string, last: 'done' | 'return'): void {
    if (unread === '') return
    const advice = `One \`${last}\` ends the response: print all else to stderr.`
    throw this.mistake(line, `wrote ${quoted(unread)} after \`${last}\`. ${advice}`)
  }

  private without(line: string, { why, detail }: NoLine): Mistake {
    const { run, folder, stepTimeout = STEP_TIMEOUT_MS } = this.recipe
    if (why === 'absent')
      return new Crash(
        `\`${run}\` cannot be started in ${folder} (${detail}). Install it, or correct \`run\` in the module's file in mine/.`,
      )
    if (why === 'endless')
      return this.mistake(line, 'wrote a line without an end. Look for a loop.')
    if (why === 'ended') {
      const advice =
        detail === 'status 0'
          ? 'It has to read lines until its input ends.'
          : 'Begin with what it wrote to stderr, above.'
      return new Crash(this.describe(line, `ended with ${detail}. ${advice}`))
    }
    const advice =
      'End each step with a line `done`, or each call with `return`, and flush; if it does, look for a loop.'
    this.silence = new Crash(
      this.describe(line, `was silent for ${stepTimeout / 1000} s. ${advice}`),
    )
    return this.silence
  }
}

/** One instance of the module, on one node, until that node restarts. */
export class ExternalModule extends Part {
  private readonly running: ProgramProcess
  private readonly number: number
  private readonly services: Services
  /** Chapter 20 appends to this list, and the program must be notified of each addition. */
  private readonly peers: readonly Address[]
  private met: number
  private now: Millis

  constructor(
    running: ProgramProcess,
    start: Start,
    { inner, functions, keep }: { inner?: Inner | undefined; functions?: Functions; keep?: Keep },
  ) {
    super()
    const { self, peers, random, now, disk } = start
    this.running = running
    this.number = ++running.parts
    this.services = { wrapped: inner && new WrappedModule(start, inner), functions, keep }
    this.peers = peers
    this.met = peers.length
    this.now = now
    this.step('start', now, [self, peers.join(','), String(random.bits()), ...[...disk].flat()])
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    this.step('receive', now, [from, ...words])
  }

  override due(now: Millis): void {
    this.step('due', now, [])
  }

  override command(words: readonly string[], now: Millis): void {
    this.step('command', now, words)
  }

  /** Passes on another module's event. Events have no time, so it repeats that of the last step. */
  protected reportEvent(words: readonly string[]): void {
    this.step('noticed', this.now, words)
  }

  private step(verb: Step['verb'] | 'noticed', now: Millis, words: readonly string[]): void {
    if (verb !== 'meet')
      while (this.met < this.peers.length) this.step('meet', now, [this.peers[this.met++] ?? ''])
    this.now = now
    const line = lineOf([this.number, verb, now, ...words])
    const [effects, wakeAt] = this.running.step(line, this.services)
    if (verb === 'start' && effects[0] !== undefined) {
      const advice = 'No node is there yet: answer `done 0`, and do it when you are due.'
      throw this.running.mistake(line, `wrote \`${effects[0].verb}\`. ${advice}`)
    }
    // Perform effects after the step, because an event may trigger a command to this program.
    this.wakeAt = wakeAt
    for (const effect of effects)
      if (effect.verb === 'send') this.send(effect.to, ...effect.words)
      else if (effect.verb === 'tell') this.tell(effect.event)
      else if (effect.verb === 'pass') this.pass(effect.module, effect.words, now)
      else if (effect.verb === 'keep')
        this.services.keep?.(effect.row, () => this.reportSaved(effect.row.key, effect.echo))
      else this.save(effect.key, effect.text, () => this.reportSaved(effect.key, effect.echo))
  }

  private reportSaved(key: string, echo: readonly string[]): void {
    this.step('saved', this.now, [key, ...echo])
  }
}

/** Exposes a wrapped module to the program through the same line protocol. */
class WrappedModule {
  private readonly start: Start
  private readonly inner: Inner
  private part: Part | undefined
  private peers: Address[] = []
  private lines = ''
  private readonly saving: { readonly key: string; readonly next: (() => void) | undefined }[] = []

  constructor(start: Start, inner: Inner) {
    this.start = start
    this.inner = inner
  }

  /** @returns undefined before `start` */
  answer({ verb, now, words }: Step): string | undefined {
    const [first = '', ...rest] = words
    if (verb === 'start') this.begin(first, rest[0] ?? '', now)
    const { part } = this
    if (part === undefined) return undefined
    this.lines = ''
    if (verb === 'due') part.due(now)
    if (verb === 'receive') part.receive(first, rest, now)
    if (verb === 'command') part.command(words, now)
    if (verb === 'meet') this.peers.push(first)
    if (verb === 'saved') {
      const place = this.saving.findIndex(({ key }) => key === first)
      if (place >= 0) this.saving.splice(place, 1)[0]?.next?.()
    }
    return this.lines + doneLine(part.wakeAt)
  }

  private begin(self: Address, list: string, now: Millis): void {
    const { start, inner } = this
    const peers = (this.peers = list === '' ? [] : list.split(','))
    const part = (this.part = inner instanceof Part ? inner : inner({ ...start, self, peers, now }))
    part.send = (...message) => (this.lines += lineOf(['send', ...message]))
    part.tell = (event) => (this.lines += eventLine(event))
    part.save = (key, text, next) => {
      this.saving.push({ key, next })
      this.lines += lineOf(['save', key, text])
    }
  }
}

function wordsOf(command: string): string[] {
  return command.trim().split(/ +/)
}

function quoted(line: string): string {
  const short = line.length > 60 ? `${line.slice(0, 57)}...` : line
  return JSON.stringify(short)
}
