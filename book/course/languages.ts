/** Go and Rust in `mine/`: the files of each chapter, and how to build and run them. */
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assertDefined } from '../../src/base/assert.js'
import type { Chapter } from './chapter.js'
import type { Recipe } from './given/program.js'
import { classOf } from './node-text.js'

/** The chapters whose module may be an external program. Later modules call each other. */
export const BY_LINES = [12, 17, 18, 19, 20]

export interface Language {
  /** Also the name of its folder, here and in `mine/`. */
  readonly name: string
  /** The support files that all modules need. */
  readonly given: readonly string[]
  /** A module's path in `skeleton/` and `solution/`, and its path in the reader's folder. */
  readonly source: (file: string) => string
  readonly place: (file: string) => string
  readonly commands: (file: string) => Pick<Required<Recipe>, 'build' | 'run'>
}

export const LANGUAGES: readonly Language[] = [
  {
    name: 'go',
    given: ['go.mod', 'part'],
    source: (file) => `${file}/main.go`,
    place: (file) => `${file}/main.go`,
    commands: (file) => ({
      build: `go build -buildvcs=false -o bin/ ./${file}`,
      run: `bin/${file}`,
    }),
  },
  {
    name: 'rust',
    given: ['Cargo.toml', 'Cargo.lock', 'src'],
    source: (file) => `${file}.rs`,
    place: (file) => `src/bin/${file}.rs`,
    commands: (file) => ({
      build: `cargo build --quiet --target-dir target --bin ${file}`,
      run: `target/debug/${file}`,
    }),
  },
]

export type Stand = 'skeleton' | 'solution'

const HERE = fileURLToPath(new URL('.', import.meta.url))

export function isWrittenIn({ name, source }: Language, file: string): boolean {
  return existsSync(join(HERE, name, 'solution', source(file)))
}

/** Copies a module and the support files without overwriting. Returns whether it was new. */
export function layOut(language: Language, stand: Stand, file: string, folder: string): boolean {
  const { name, given, source, place } = language
  const path = join(folder, place(file))
  const isNew = !existsSync(path)
  const gently = { recursive: true, force: false }
  for (const each of given) cpSync(join(HERE, name, each), join(folder, each), gently)
  cpSync(join(HERE, name, stand, source(file)), path, gently)
  return isNew
}

/** Returns the TypeScript stub in `mine/` that runs an external program as a module. */
export function standIn({ part }: Chapter, recipe: Recipe): string {
  const fields = Object.entries(recipe).map(([key, value]) => `  ${key}: ${JSON.stringify(value)},`)
  return `/** This module is an external program: see the appendix "Modules in other languages". */
import { program } from '../book/course/given/program.js'

export const ${classOf(assertDefined(part, 'a part'))} = program({
${fields.join('\n')}
})
`
}
