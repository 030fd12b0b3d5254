/** Stores the measures of a commit's runs, which are deterministic. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { writeAtomically } from '../../scripts/files.ts'
import { ROOT } from './run-build.ts'
import type { Measures } from './situation.ts'
import type { RunRequest } from './worker.ts'

export class ResultCache {
  private readonly folder: string
  /** The measuring code without comments and types, since a result also depends on it. */
  private readonly methods = { gossip: readCode('gossip'), ring: readCode('ring') }

  constructor(folder: string) {
    this.folder = folder
  }

  get(request: RunRequest): Measures | undefined {
    const path = this.locate(request)
    return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Measures) : undefined
  }

  set(request: RunRequest, measures: Measures): void {
    writeAtomically(this.locate(request), JSON.stringify(measures))
  }

  private locate({ situation, seed }: RunRequest): string {
    const inputs = { ...situation, title: undefined, seedCount: undefined }
    const hash = createHash('sha256').update(this.methods[inputs.kind] + JSON.stringify(inputs))
    return join(this.folder, hash.digest('hex').slice(0, 16), `${seed}.json`)
  }
}

function readCode(kind: string): string {
  const source = readFileSync(join(ROOT, `bench/compare/measure-${kind}.ts`), 'utf8')
  return transformSync(source, { loader: 'ts', minify: true }).code
}
