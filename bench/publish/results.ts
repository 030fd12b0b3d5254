/** Reads the saved results of one build. */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import * as v from 'valibot'
import type { PartName } from './parts.ts'
import { Provenance } from './provenance.ts'
import { RECORDS, type RecordKind, type RecordOf } from './records.ts'

export const RESULTS_FOLDER = 'bench/results'
/**
 * These take too long to repeat with every other part, or depend only on the ring, the planner or the simulator.
 * Each has one table, which is named after it.
 */
const SEPARATE_PARTS: readonly string[] = [
  'full-ring',
  'full-ring-small',
  'join',
  'growth',
  'balance',
  'noise',
  'heavy-loss',
  'ring',
  'member-ring',
  'scenario-cost',
  'scenario-cost-large',
  'validation-tuning',
] satisfies PartName[]

const SavedPart = v.object({
  ...Provenance.entries,
  failures: v.array(v.string()),
  records: v.array(
    v.looseObject({
      kind: v.string(),
      system: v.optional(v.string()),
      version: v.optional(v.string()),
    }),
  ),
})
export type SavedPart = v.InferOutput<typeof SavedPart>

export class Results {
  readonly parts = new Map<string, SavedPart>()

  /** @throws {Error} if the results are of different builds */
  constructor(folder = RESULTS_FOLDER) {
    const files = readdirSync(folder).filter((name) => name.endsWith('.json'))
    for (const file of files.sort()) {
      const saved: unknown = JSON.parse(readFileSync(join(folder, file), 'utf8'))
      this.parts.set(basename(file, '.json'), v.parse(SavedPart, saved))
    }
    if (new Set([...this.commonParts.values()].map(describeBuild)).size <= 1) return
    const lines = [...this.commonParts].map(([name, part]) => `\n  ${name}: ${describeBuild(part)}`)
    throw new Error(
      `The results are of different builds. Run the older parts again.${lines.join('')}`,
    )
  }

  /** The parts that must be of one build. */
  get commonParts(): ReadonlyMap<string, SavedPart> {
    return new Map([...this.parts].filter(([name]) => !SEPARATE_PARTS.includes(name)))
  }

  /** Returns the commit of a part that was measured with another build than the common parts. */
  findOtherCommit(name: string): string | undefined {
    const part = this.parts.get(name)
    const [common] = this.commonParts.values()
    if (part === undefined || (common && describeBuild(common) === describeBuild(part))) return
    return part.build.commit
  }

  /** @throws {Error} if the results were measured with other code than that of this hash */
  checkSource(sourceHash: string): void {
    const other = [...this.commonParts.values()].find(
      ({ build }) => build.sourceHash !== sourceHash,
    )
    if (other === undefined) return
    throw new Error(
      `The benchmark results are of the source ${other.build.sourceHash} (commit ${other.build.commit}), ` +
        `but this source is ${sourceHash}. Run \`npm run bench\`, and then \`npm run regenerate -- tables\`.`,
    )
  }

  /** Returns the records of a part that have the given values. */
  list<K extends RecordKind>(
    part: PartName,
    kind: K,
    values: Partial<RecordOf<K>> = {},
  ): RecordOf<K>[] {
    const wanted = Object.entries({ ...values, kind })
    return (this.parts.get(part)?.records ?? [])
      .filter((record) => wanted.every(([field, value]) => record[field] === value))
      .map((record) => v.parse(RECORDS[kind], record))
  }

  find<K extends RecordKind>(
    part: PartName,
    kind: K,
    values: Partial<RecordOf<K>> = {},
  ): RecordOf<K> | undefined {
    return this.list(part, kind, values)[0]
  }

  /** Returns the version of a system that a part compares with. */
  getVersion(part: PartName, system: string): string {
    return this.parts.get(part)?.records.find((record) => record.system === system)?.version ?? ''
  }
}

function describeBuild({ build, node }: Provenance): string {
  return `${build.version}, source ${build.sourceHash}, Node.js ${node}`
}
