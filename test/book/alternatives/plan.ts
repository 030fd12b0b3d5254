/**
 * A second solution of chapter 23.1 that differs from the book's wherever the reader has a choice:
 * it works in descending order of address, and hands the tokens of a leaving node to a joining one.
 */
import { namesOf, type ChangeRequests, type Ring } from '../../../book/course/given/agreed.ts'
import { rebalance, tokensFor } from '../../../book/course/solution/balance.ts'

export function nextRing(ring: Ring, requests: ChangeRequests): Ring | undefined {
  const names = namesOf(ring.members)
  const pending = [...requests]
    .filter(([node, { number }]) => number > (ring.granted[node]?.number ?? 0))
    .filter(([node, { to }]) => (to === 'in') !== names.includes(node))
    .sort(([a], [b]) => (a < b ? 1 : -1))
  const joining = pending.flatMap(([node, { to }]) => (to === 'in' ? [node] : []))
  const leaving = pending.flatMap(([node, { to }]) => (to === 'out' ? [node] : []))
  if (pending.length === 0 || leaving.length === names.length) return undefined
  let members = ring.members.map((member) => ({
    ...member,
    name: joining[leaving.indexOf(member.name)] ?? member.name,
  }))
  for (const name of joining.slice(leaving.length))
    members.push({ name, rack: '', tokens: tokensFor(members) })
  if (leaving.length > joining.length)
    members = [...rebalance(members.filter(({ name }) => !leaving.includes(name)))]
  const granted = { ...ring.granted, ...Object.fromEntries(pending) }
  return { epoch: ring.epoch + 1, members, granted, old: ring.members, stage: 'settled' }
}
