/** Names what a preview showed, so that a request can demand the same: `forecast` and `ifForecast` in the API. */
import { formatList } from '../../base/text/format-list.ts'
import { encodeUtf8 } from '../../base/utf8.ts'
import { digestHex } from '../../cluster/record/digest.ts'
import { refuse, type OperatorRefusal, type Previewed } from '../decision.ts'

const RING_DIGEST_DIGITS = 16

const OUTCOMES: Readonly<Record<Previewed['verdict'], string>> = {
  done: 'start at once',
  waits: 'have to wait',
  void: 'have no effect',
  refused: 'be refused',
}

/** The verdict, and a digest of the predicted ring. Estimates of sizes are left out, since every write changes them. */
export function nameForecast({ verdict, plan }: Previewed): string {
  const ring = plan?.nodes.map(({ hostId, after, ownership }) => [hostId, after, ownership.after])
  const digest = digestHex(encodeUtf8(JSON.stringify(ring ?? [])))
  return `${verdict}-${digest.slice(0, RING_DIGEST_DIGITS)}`
}

/** @param seen the name of the forecast that the operator saw */
export function refuseChangedForecast(seen: string, now: Previewed): OperatorRefusal | undefined {
  if (seen === nameForecast(now)) return undefined
  const why = seen.startsWith(`${now.verdict}-`)
    ? `The change would now lead to another ring than its preview showed${describeMembers(now)}`
    : `Unlike in its preview, the change would now ${OUTCOMES[now.verdict]}: ${now.why}`
  return refuse('change.outdated', why, 'Preview the change again.')
}

function describeMembers({ plan }: Previewed): string {
  const nodes = plan?.nodes ?? []
  const members = nodes.filter(({ after }) => after !== null)
  const joining = members.filter(({ before }) => before === null)
  const leaving = nodes.filter(({ after }) => after === null)
  const list = (word: string, some: typeof nodes): string[] =>
    some.length === 0 ? [] : [`${word} ${formatList(some.map(({ name }) => name))}`]
  return [
    `: one of size ${members.length}`,
    ...list('with', joining),
    ...list('without', leaving),
  ].join(', ')
}
