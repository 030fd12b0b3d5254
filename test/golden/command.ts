/** The interface of a golden script command, and helpers for parsing its arguments. */
import type { Scene } from './scene.js'

export interface Command {
  readonly name: string
  /** The syntax, as listed in the README of this folder. */
  readonly usage: string
  readonly does: string
  /**
   * Runs the command and returns its output lines, including what the simulation logged meanwhile.
   */
  run(scene: Scene, words: readonly string[]): readonly string[]
}

/** Parses seconds, such as `1.5`, and returns milliseconds. */
export function parseSecondsAsMillis(word: string | undefined): number {
  const seconds = Number(word)
  if (word === undefined || !(seconds >= 0))
    throw new Error(`${word ?? 'nothing'} is no time in seconds`)
  return seconds * 1000
}

export function requireArgument(word: string | undefined, what: string): string {
  if (word === undefined) throw new Error(`${what} is missing`)
  return word
}

/** Returns the arguments before and after a separator such as `->` or `for`. */
export function splitArguments(words: readonly string[], at: string): [string[], string[]] {
  const place = words.indexOf(at)
  return place < 0 ? [[...words], []] : [words.slice(0, place), words.slice(place + 1)]
}
