/** A process with one gossip-only member. It answers every IPC message with a `MemberReport`. */
import { createMembership, type MembershipOptions } from '../../src/entry/gossip.ts'
import { getMachine } from './machine.ts'

export interface MemberReport {
  readonly id: string
  /** The IDs in `members()`, sorted. */
  readonly listed: readonly string[]
  /** The IDs in a map by name to which the events were applied, sorted. */
  readonly fromEvents: readonly string[]
  readonly tableSize: number
  readonly warningCodes: readonly string[]
}

const membership = await createMembership(JSON.parse(process.argv[2] ?? '') as MembershipOptions)
const { self } = membership
const idsByName = new Map([[self.name, self.id]])
const warningCodes: string[] = []
membership.on('join', ({ name, id }) => idsByName.set(name, id))
membership.on('failure', ({ name }) => idsByName.delete(name))
membership.on('leave', ({ name }) => idsByName.delete(name))
membership.on('warning', ({ code }) => warningCodes.push(code))

const report = (): void =>
  void process.send?.({
    id: self.id,
    listed: membership
      .members()
      .map(({ id }) => id)
      .sort(),
    fromEvents: [...idsByName.values()].sort(),
    tableSize: getMachine(membership).gossip.table.size,
    warningCodes,
  } satisfies MemberReport)
process.on('message', report)
process.on('disconnect', () => membership.stop())
report()
