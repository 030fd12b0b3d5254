/** Describes what a benchmark ran on. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem, type } from 'node:os'
import * as v from 'valibot'

export const Provenance = v.object({
  build: v.object({
    version: v.string(),
    commit: v.string(),
    /** Identifies the product's code. A change to a benchmark, a test or a page does not alter it. */
    sourceHash: v.string(),
  }),
  node: v.string(),
  machine: v.string(),
  date: v.string(),
})
export type Provenance = v.InferOutput<typeof Provenance>

const PRODUCT_PATHS = ['src', 'package-lock.json', ':!*.md']

export function readProvenance(): Provenance {
  const manifest: unknown = JSON.parse(readFileSync('package.json', 'utf8'))
  const { version } = v.parse(v.object({ version: v.string() }), manifest)
  const cores = `${availableParallelism()} cores (${cpus()[0]?.model ?? 'unknown'})`
  return {
    build: { version, commit: git('rev-parse', '--short=9', 'HEAD'), sourceHash: hashProduct() },
    node: process.versions.node,
    machine: `${type()}, ${cores}, ${Math.round(totalmem() / 2 ** 30)} GiB`,
    date: new Date().toISOString(),
  }
}

/** Reads the working tree, because the build includes changes that are not committed. */
function hashProduct(): string {
  const paths = git('ls-files', '--cached', '--others', '--exclude-standard', ...PRODUCT_PATHS)
  const hash = createHash('sha256')
  for (const path of paths.split('\n').filter(existsSync).sort())
    hash.update(`${path}\0`).update(readFileSync(path)).update('\0')
  return hash.digest('hex').slice(0, 12)
}

function git(...args: readonly string[]): string {
  return execFileSync('git', args, { encoding: 'utf8' }).trim()
}
