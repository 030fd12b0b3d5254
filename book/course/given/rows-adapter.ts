/**
 * Runs the module of chapter 25 as an external program. The program coordinates requests and responds
 * as a replica. The rows and the ring stay here, because later modules use them directly.
 */
import type { Address } from '../../../src/base/machine.ts'
import type { RingEntry } from '../solution/ring.ts'
import type { Replicas, Stage } from '../solution/stages.ts'
import type { RingFile } from './adapters.ts'
import { ringAt, ringIn, stageOf, type Ring } from './agreed.ts'
import type { NodeEvent, Part, Start } from './node.ts'
import { ExternalModule, register, type Functions, type Recipe } from './program.ts'
import { isNewer, packed, unpacked, type Row } from './row.ts'

const REPLICATION_FACTOR = 3

/** The reader's code of chapters 15 and 21. */
interface EarlierChapters extends RingFile {
  readonly stages: readonly Stage[]
  readonly isWritten: (stage: Stage, replicas: Replicas, acks: ReadonlySet<Address>) => boolean
}

/** What later modules use of the skeleton's class. */
interface RowsModule extends Part {
  readonly rows: Map<string, Row>
  readonly ring: Ring
  keep(row: Row, then?: () => void): void
  keepersOf(key: string): Replicas
  copiesFor(operation: string, key: string): ReadonlySet<Address>
  isEnough(operation: string, key: string, responded: ReadonlySet<Address>): boolean
}

/** Returns the class of `mine/rows.ts`. */
export function rowsProgram(
  recipe: Recipe,
  earlier: EarlierChapters,
): new (start: Start) => RowsModule {
  const running = register(recipe)
  return class Rows extends ExternalModule implements RowsModule {
    readonly rows: Map<string, Row>
    private readonly placement: Placement

    constructor(start: Start) {
      // The program may call functions in its first step, which `super` runs.
      const rows = loadRows(start)
      const placement = new Placement(ringAt(start), earlier)
      super(running, start, {
        functions: createRowFunctions(rows, placement),
        keep: (row, then) => this.keep(row, then),
      })
      this.rows = rows
      this.placement = placement
    }

    get ring(): Ring {
      return this.placement.ring
    }

    override noticed(event: NodeEvent): void {
      const ring = ringIn(event)
      if (ring !== undefined) this.placement.adopt(ring)
    }

    keep(row: Row, then?: () => void): void {
      if (isNewer(row, this.rows.get(row.key))) this.rows.set(row.key, row)
      this.save(`row ${row.key}`, packed(this.rows.get(row.key)), then)
    }

    keepersOf(key: string): Replicas {
      return this.placement.keepersOf(key)
    }

    copiesFor(operation: string, key: string): ReadonlySet<Address> {
      const replicas = this.keepersOf(key)
      return new Set(this.getStage(operation).writes.flatMap((side) => replicas[side]))
    }

    isEnough(operation: string, key: string, responded: ReadonlySet<Address>): boolean {
      return earlier.isWritten(this.getStage(operation), this.keepersOf(key), responded)
    }

    /** A read needs a majority of the side that is read, so `isWritten` can count it too. */
    private getStage(operation: string): Stage {
      const { stage } = this.placement
      return operation === 'read' ? { ...stage, writes: [stage.reads] } : stage
    }
  }
}

function loadRows({ disk }: Start): Map<string, Row> {
  const saved = [...disk].filter(([name]) => name.startsWith('row '))
  return new Map(saved.map(([name, text]) => [name.slice(4), unpacked(text)]))
}

/** The latest ring that a node knows, with a cache of the replicas of each key. */
class Placement {
  ring: Ring
  private readonly earlier: EarlierChapters
  private entries: Record<keyof Replicas, RingEntry[]> | undefined
  private readonly replicas = new Map<string, Replicas>()

  constructor(ring: Ring, earlier: EarlierChapters) {
    this.ring = ring
    this.earlier = earlier
  }

  get stage(): Stage {
    return stageOf(this.ring, this.earlier.stages)
  }

  adopt(ring: Ring): void {
    this.ring = ring
    this.entries = undefined
    this.replicas.clear()
  }

  keepersOf(key: string): Replicas {
    const cached = this.replicas.get(key)
    if (cached !== undefined) return cached
    const { ringOf, tokenOf, replicasOf } = this.earlier
    this.entries ??= { old: ringOf(this.ring.old), new: ringOf(this.ring.members) }
    const token = tokenOf(key)
    const replicas = {
      old: replicasOf(this.entries.old, token, REPLICATION_FACTOR),
      new: replicasOf(this.entries.new, token, REPLICATION_FACTOR),
    }
    this.replicas.set(key, replicas)
    return replicas
  }
}

function createRowFunctions(rows: ReadonlyMap<string, Row>, placement: Placement): Functions {
  return {
    forms: '`call epoch`, `call stage`, `call keepers KEY` or `call stored KEY`',
    call: ([name, key, ...rest]) => {
      if (key === undefined) {
        if (name === 'epoch') return [placement.ring.epoch]
        return name === 'stage' ? [placement.stage.writes.join(), placement.stage.reads] : undefined
      }
      if (rest.length > 0) return undefined
      if (name === 'keepers') {
        const replicas = placement.keepersOf(key)
        return [replicas.old.join(), replicas.new.join()]
      }
      if (name !== 'stored') return undefined
      const row = rows.get(key)
      return row === undefined ? [] : [row.time, row.value]
    },
  }
}
