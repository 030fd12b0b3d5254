/** Compiles a model with Spin and runs its verifier. */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

type Values = Readonly<Record<string, number>>

/** Whether `spin` and `gcc` are installed. */
export const hasSpin =
  spawnSync('spin', ['-V']).status === 0 && spawnSync('gcc', ['--version']).status === 0

/**
 * Safety only, and no partial order reduction, since every step touches global state. States are
 * stored in full: Spin's hash compaction has had collisions within 3,000 states of these models.
 * Masking their unused bytes would save a tenth of the memory, and take a fifth longer.
 */
const VERIFIER_FLAGS = ['-DSAFETY', '-DNOFAIR', '-DNOREDUCE', '-DNOCOMP', '-DVECTORSZ=4096']

export interface RunOptions {
  /** Passed in the environment: see parameters.pml. */
  readonly parameters?: Values
  readonly input?: string
  readonly maxDepth: number
  /** The hash table has 2 ** tableBits slots. */
  readonly tableBits: number
}

export interface RunResult {
  /** The violated assertion or other error; null if a complete search found none. */
  readonly error: string | null
  readonly output: string
}

export class Verifier {
  private readonly model: string
  private readonly optimization: string
  private readonly defines: Values
  private directory: string | undefined

  /**
   * The model is compiled on first use. `-O1` takes three times as long, and runs twice as fast.
   */
  constructor(model: string, optimization: '-O0' | '-O1', defines: Values = {}) {
    this.model = model
    this.optimization = optimization
    this.defines = defines
  }

  /** Returns the number that the `#define` of a planted bug has in a model. */
  static findBug(model: string, name: string): number {
    const text = readFileSync(join(import.meta.dirname, model), 'utf8')
    const number = new RegExp(`^#define ${name} +(\\d+)`, 'm').exec(text)?.[1]
    if (number === undefined) throw new Error(`${model} has no planted bug ${name}`)
    return Number(number)
  }

  run({ parameters = {}, input = '', maxDepth, tableBits }: RunOptions): RunResult {
    const output = this.execute(['-n', `-m${maxDepth}`, `-w${tableBits}`], parameters, input)
    const error = /^pan:1: (.*) \(at depth/m.exec(output)?.[1]
    if (error !== undefined) return { error, output }
    if (!output.includes('errors: 0') || /too small|not completed/i.test(output))
      throw new Error(`the search of ${this.model} did not finish:\n${output}`)
    return { error: null, output }
  }

  /** Returns the steps that led to the error of the last run, which had these parameters. */
  replay(parameters: Values): string[] {
    return this.execute(['-S'], parameters, '')
      .split('\n')
      .filter((line) => /^([ap]\d|configuration)/.test(line))
  }

  remove(): void {
    if (this.directory !== undefined) rmSync(this.directory, { recursive: true })
    this.directory = undefined
  }

  private execute(args: readonly string[], parameters: Values, input: string): string {
    const cwd = (this.directory ??= this.compile())
    const env = Object.fromEntries(Object.entries(parameters).map(([k, v]) => [k, String(v)]))
    return spawnSync(join(cwd, 'pan'), args, { cwd, env, input, encoding: 'utf8' }).stdout
  }

  private compile(): string {
    const cwd = mkdtempSync(join(tmpdir(), 'murmur-spin-'))
    cpSync(import.meta.dirname, cwd, { recursive: true })
    const defines = Object.entries(this.defines).map(([name, value]) => `-D${name}=${value}`)
    const spin = spawnSync('spin', [...defines, '-a', this.model], { cwd, encoding: 'utf8' })
    if (spin.status !== 0) throw new Error(`spin rejected ${this.model}:\n${spin.stdout}`)
    execFileSync('gcc', [this.optimization, '-w', ...VERIFIER_FLAGS, '-o', 'pan', 'pan.c'], { cwd })
    return cwd
  }
}
