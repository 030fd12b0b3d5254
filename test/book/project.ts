/**
 * A temporary project with all skeletons and solutions of one language, so that their library is
 * compiled and linted once.
 */
import { expect } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { built, endPrograms, type Recipe } from '../../book/course/given/program.ts'
import {
  isWrittenIn,
  LANGUAGES,
  layOut,
  type Language,
  type Stand,
} from '../../book/course/languages.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { allChapters } from './chapters.ts'

export type Variant = Stand | 'mistake'

export class Project {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-project-'))
  private readonly language: Language
  private readonly compiled = new Set<string>()

  constructor(languageName: string) {
    this.language = assertDefined(
      LANGUAGES.find(({ name }) => name === languageName),
      languageName,
    )
    for (const { file } of allChapters.filter(({ file }) => isWrittenIn(this.language, file)))
      for (const stand of ['skeleton', 'solution'] as const)
        layOut(this.language, stand, file, this.folder, `${file}_${stand}`)
  }

  /** Adds the variant `mistake` of a chapter's file: its solution with one text replaced. */
  plant(file: string, before: string, after: string): void {
    const getPath = (variant: Variant): string =>
      join(this.folder, this.language.place(`${file}_${variant}`))
    const source = readFileSync(getPath('solution'), 'utf8')
    expect(source.split(before)).toHaveLength(2)
    writeFileSync(getPath('mistake'), source.replace(before, after))
  }

  /** Builds a program at its first use, with the reader's command. */
  compile(file: string, variant: Variant): Recipe {
    const name = `${file}_${variant}`
    const recipe = { folder: this.folder, ...this.language.commands(name) }
    if (!this.compiled.has(name)) expect(built(recipe)).toBeUndefined()
    this.compiled.add(name)
    return recipe
  }

  /** Runs a linter, and expects that it succeeds without output. */
  lint(commandLine: string): void {
    const options = { cwd: this.folder, shell: true, encoding: 'utf8' } as const
    const { status, stdout, stderr } = spawnSync(commandLine, options)
    expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' })
  }

  remove(): void {
    endPrograms()
    rmSync(this.folder, { recursive: true, force: true })
  }
}
