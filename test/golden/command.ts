/** The interface of a golden script command, and helpers for parsing its arguments. */
import type { Scene } from './scene.ts'

export interface Command {
  readonly name: string
  /** The syntax, as listed in the README of this folder. */
  readonly usage: string
  readonly description: string
  /**
   * Runs the command and returns its output lines, including what the simulation logged meanwhile.
   */
  run(scene: Scene, args: readonly string[]): readonly string[]
}

/** Parses seconds, such as `1.5`, and returns milliseconds. */
export function parseSecondsAsMillis(argument: string | undefined): number {
  const seconds = Number(argument)
  if (argument === undefined || !(seconds >= 0))
    throw new Error(`${argument ?? 'nothing'} is no time in seconds`)
  return seconds * 1000
}

export function requireArgument(argument: string | undefined, what: string): string {
  if (argument === undefined) throw new Error(`${what} is missing`)
  return argument
}

/** Returns the arguments before and after a separator such as `->` or `for`. */
export function splitArguments(args: readonly string[], separator: string): [string[], string[]] {
  const index = args.indexOf(separator)
  return index < 0 ? [[...args], []] : [args.slice(0, index), args.slice(index + 1)]
}
