/** A reader's copy of the repository, in which tests run `npm run mine`. */
import { expect } from '@jest/globals'
import { build } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Chapter } from '../../book/course/chapter.ts'
import { preserveImportMeta } from '../harness/bundled.ts'
import { configureCargo } from './reader.ts'

const COMMAND = 'book/course/mine.ts'
const BUNDLED_COMMAND = 'mine.mjs'

export interface Result {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
}

export class Checkout {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-reader-')))

  private constructor() {
    cpSync('book/course', join(this.folder, 'book/course'), { recursive: true })
    for (const name of ['src', 'simulations', 'node_modules', 'tsconfig.json', 'package.json'])
      symlinkSync(resolve(name), join(this.folder, name))
    configureCargo(this.folder)
  }

  static async create(): Promise<Checkout> {
    const checkout = new Checkout()
    await build({
      entryPoints: [join(checkout.folder, COMMAND)],
      outfile: join(checkout.folder, BUNDLED_COMMAND),
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      plugins: [preserveImportMeta()],
    })
    return checkout
  }

  /** Returns the path of a file in `mine/`. */
  path(name = ''): string {
    return join(this.folder, 'mine', name)
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8')
  }

  runNode(...args: string[]): Result {
    const options = { cwd: this.folder, encoding: 'utf8' } as const
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
    return { status, stdout, stderr }
  }

  /** `start` and `take` load none of the reader's code, so they run from a bundle, which is faster. */
  runMine(...args: string[]): Result {
    const onlyWritesFiles = args[0] === 'start' || args[0] === 'take'
    return this.runNode(...(onlyWritesFiles ? [BUNDLED_COMMAND] : [COMMAND]), ...args)
  }

  /** Starts a chapter, and replaces its skeleton with the book's solution. */
  solve({ number, file }: Chapter): void {
    expect(this.runMine('start', String(number))).toMatchObject({ status: 0, stderr: '' })
    const solution = readFileSync(`book/course/solution/${file}.ts`, 'utf8')
      .replaceAll("'../given/", "'../book/course/given/")
      .replaceAll("'../../../src/", "'../src/")
    writeFileSync(this.path(`${file}.ts`), solution)
  }

  /** Deletes `mine/`, so that the next test begins as a new reader. */
  reset(): void {
    rmSync(this.path(), { recursive: true, force: true })
  }

  remove(): void {
    rmSync(this.folder, { recursive: true })
  }
}
