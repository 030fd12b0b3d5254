/** Other languages in `mine/`: which files a chapter has there, and how they become a program. */
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assertDefined } from '../../src/base/assert.js'
import type { Chapter } from './chapter.js'
import type { Recipe } from './given/program.js'
import { classOf } from './node-text.js'

/** The chapters whose part may be a program: later parts call each other's functions. */
export const BY_LINES = [12, 17, 18, 19, 20]

export interface Language {
  /** Of its folder too, here and in `mine/`. */
  readonly name: string
  /** What all parts stand on. */
  readonly given: readonly string[]
  /** The file of a part in `skeleton/` and `solution/`, and in the reader's folder. */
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

/** Copies a part and what it stands on, and overwrites nothing. @returns whether the part was lacking */
export function layOut(language: Language, stand: Stand, file: string, folder: string): boolean {
  const { name, given, source, place } = language
  const path = join(folder, place(file))
  const isNew = !existsSync(path)
  const gently = { recursive: true, force: false }
  for (const each of given) cpSync(join(HERE, name, each), join(folder, each), gently)
  cpSync(join(HERE, name, stand, source(file)), path, gently)
  return isNew
}

/** The file of a chapter in `mine/`, where its part is a program. */
export function standIn({ part }: Chapter, recipe: Recipe): string {
  const fields = Object.entries(recipe).map(([key, value]) => `  ${key}: ${JSON.stringify(value)},`)
  return `/** This part is a program: see the appendix "Parts in other languages". */
import { program } from '../book/course/given/program.js'

export const ${classOf(assertDefined(part, 'a part'))} = program({
${fields.join('\n')}
})
`
}
