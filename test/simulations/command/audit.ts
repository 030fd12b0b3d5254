/**
 * Recomputes what became of each publication of a run, from its stops and starts and the list of its
 * messages. It shares no code with the simulator's measures.
 */

/** Floods each update, and repeats one every round. The length of a message gives its number away. */
export const TELLTALE_PROTOCOL = `
export function start({ name, neighbours, random, now }) {
  const known = new Map()
  const send = (update, peers) => {
    const text = JSON.stringify(update).padEnd(100 + Number(update.key.split('-')[1]))
    return peers.map(({ address }) => ({ kind: 'send', to: address, bytes: Buffer.from(text) }))
  }
  return {
    wakeAt: now + random.between(0, 200),
    wake(time) {
      this.wakeAt = time + 200
      if (known.size === 0) return []
      return send(random.pick([...known.values()]), random.sample(neighbours, 1))
    },
    publish(key, _, published) {
      known.set(key, { key, published, member: name })
      return send(known.get(key), neighbours)
    },
    receive(_, bytes) {
      const update = JSON.parse(Buffer.from(bytes).toString())
      if (known.has(update.key)) return []
      known.set(update.key, update)
      return [{ kind: 'event', event: { kind: 'fact', ...update } }, ...send(update, neighbours)]
    },
  }
}`
/** The size of a message of that protocol, with its headers, less the number of its update. */
const BASE_SIZE = 142

export type Row = Readonly<Record<string, string>>

/** A node crashes, or starts without its former state. */
export interface Step {
  readonly at: number
  readonly kind: 'crash' | 'restart'
  readonly nodes: readonly string[]
}

export interface Plan {
  readonly names: readonly string[]
  readonly steps: readonly Step[]
}

interface Receipt {
  readonly at: number
  readonly node: string
  readonly sender: string | undefined
  readonly hops: number
}

export function isRunning({ steps }: Plan, node: string, time: number): boolean {
  return steps.findLast(({ at, nodes }) => at <= time && nodes.includes(node))?.kind !== 'crash'
}

export class AuditedUpdate {
  readonly at: number
  readonly running: readonly string[]
  /** The first receipt of each process, after the publication itself. */
  readonly receipts: Receipt[]
  /** The receipts of the nodes that have not crashed since the publication, one for each. */
  readonly counted: readonly Receipt[]
  readonly due: number
  private readonly plan: Plan

  /** @param publication a row of `updates.csv`, of which only the key, sender and time are believed */
  constructor(plan: Plan, publication: Row, messages: readonly Row[]) {
    const { key = '', sender: publisher = '', ms } = publication
    this.plan = plan
    this.at = Number(ms)
    this.running = plan.names.filter((node) => isRunning(plan, node, this.at))
    this.receipts = [{ at: this.at, node: publisher, sender: undefined, hops: 0 }]
    const size = BASE_SIZE + Number(key.split('-')[1])
    for (const { bytes, fate, arrivalMs, sender, receiver: node = '' } of messages) {
      const at = Number(arrivalMs)
      if (Number(bytes) !== size || fate !== 'delivered' || this.knows(node, at)) continue
      const hops = this.receipts.findLast((each) => each.node === sender)?.hops ?? NaN
      this.receipts.push({ at, node, sender, hops: hops + 1 })
    }
    const findCrash = (node: string): number =>
      plan.steps.find(
        ({ at, kind, nodes }) => at > this.at && kind === 'crash' && nodes.includes(node),
      )?.at ?? Infinity
    const others = this.running.filter((node) => node !== publisher)
    this.counted = this.receipts.filter(
      (receipt) =>
        others.includes(receipt.node) &&
        receipt === this.receipts.find(({ node }) => node === receipt.node) &&
        receipt.at < findCrash(receipt.node),
    )
    this.due = others.filter(
      (node) => findCrash(node) === Infinity || this.counted.some((each) => each.node === node),
    ).length
  }

  get delays(): number[] {
    return this.counted.map(({ at }) => at - this.at)
  }

  knows(node: string, time: number): boolean {
    const reset = this.plan.steps.findLast(({ at, nodes }) => at <= time && nodes.includes(node))
    return this.receipts.some(
      (each) => each.node === node && each.at >= (reset?.at ?? 0) && each.at <= time,
    )
  }
}

/** For tables without quotes. */
export function parseTable(text: string): Row[] {
  const [head = [], ...rows] = text
    .trimEnd()
    .split('\n')
    .map((line) => line.split(','))
  return rows.map((cells) => Object.fromEntries(head.map((name, i) => [name, cells[i] ?? ''])))
}
