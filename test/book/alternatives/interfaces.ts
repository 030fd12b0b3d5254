/** Chapter 13 with the other decision: request IDs from a counter on disk. Only `append` is complete. */
import { Part, type Start } from '../../../book/course/given/node.ts'
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'

export class Operator extends Part {
  private readonly records: string[] = []
  private readonly latest = new Map<Address, { id: number; position: number }>()
  private id: number
  private call: { server: Address; record: string; since: Millis } | undefined

  constructor({ disk }: Start) {
    super()
    this.id = Number(disk.get('id') ?? 0)
  }

  override command([command, server = '', record = '']: readonly string[], now: Millis): void {
    if (command === 'list') return this.respond({ records: this.records })
    this.save('id', String(++this.id), () => {
      this.call = { server, record, since: now }
      this.wakeAt = 0
    })
  }

  override due(now: Millis): void {
    const { call } = this
    if (call === undefined || now > call.since + 8000)
      return this.finish({ error: 'No reply.', mayHaveRun: true })
    this.send(call.server, 'put', this.id, call.record)
    this.wakeAt = now + 1000
  }

  override receive(from: Address, [kind, word, value = '']: readonly string[]): void {
    const id = Number(word)
    if (kind === 'done') {
      if (this.call !== undefined && id === this.id) this.finish({ position: Number(value) })
      return
    }
    let latest = this.latest.get(from)
    if (latest === undefined || id > latest.id)
      latest = { id, position: this.records.push(value) - 1 }
    this.latest.set(from, latest)
    this.send(from, 'done', latest.id, latest.position)
  }

  private finish(response: object): void {
    this.call = undefined
    this.wakeAt = NEVER
    this.respond(response)
  }

  private respond(response: object): void {
    this.tell({ kind: 'answer', text: JSON.stringify(response) })
  }
}
