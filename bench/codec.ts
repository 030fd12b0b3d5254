/**
 * Measures encode, copy and decode round trips per second of CPU time for a ping with six member
 * updates. JSON with the same content is measured in the same run, as a baseline for the speed of
 * the machine.
 *
 *   node bench/codec.ts
 */
import { Writer } from '../src/base/wire/bytes.ts'
import {
  createMemberUpdate,
  writeRumor,
  type MemberUpdate,
} from '../src/gossip/wire/member-update.ts'
import {
  closeSection,
  decodeGossipMessage,
  openSection,
  SECTION,
  writeHeaderAndBody,
} from '../src/gossip/wire/codec.ts'
import type { MessageBody } from '../src/gossip/wire/message.ts'
import { median } from './statistics.ts'

const ROUNDS = 9
const TRIPS_PER_ROUND = 200_000

interface CodecFigures {
  readonly bytes: number
  /** Round trips per second with the gossip codec. */
  readonly own: Spread
  readonly json: Spread
}

interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

process.stdout.write(`${JSON.stringify(benchCodec())}\n`)

function benchCodec(): CodecFigures {
  const { head, body, updates } = createSampleMessage()
  const out = new Writer(1400)
  let bytes = 0
  const gossipRoundTrip = (): number => {
    out.reset()
    writeHeaderAndBody(out, head, body)
    const sectionStart = openSection(out, SECTION.rumors)
    for (const update of updates) writeRumor(out, update)
    closeSection(out, sectionStart)
    const sent = out.take()
    bytes = sent.length
    const decoded = decodeGossipMessage(sent, 1400)
    return 'kind' in decoded ? Number.NaN : decoded.rumors.length
  }
  const json = (): number => {
    const decoded: unknown = JSON.parse(JSON.stringify({ head, body, updates }))
    return decoded === null ? 0 : 6
  }
  const pairs = Array.from(
    { length: ROUNDS },
    () =>
      [
        measureRate(gossipRoundTrip, TRIPS_PER_ROUND),
        measureRate(json, TRIPS_PER_ROUND / 10),
      ] as const,
  )
  return {
    bytes,
    own: computeSpread(pairs.map(([a]) => a)),
    json: computeSpread(pairs.map(([, b]) => b)),
  }
}

function createSampleMessage() {
  const head = {
    clusterFingerprint: 0x1234abcd,
    sender: 0x1234567890ab,
    incarnation: 3,
    digest: 7,
    requestsIntroduction: false,
    acknowledgesTombstones: true,
  }
  const body: MessageBody = { kind: 'ping', seq: 123456, target: 0xabcdef012345 }
  const updates: MemberUpdate[] = Array.from({ length: 6 }, (_, i) =>
    createMemberUpdate(0x10000000000 + i * 77777, i % 2 === 0 ? 'alive' : 'suspect', i * 40),
  )
  return { head, body, updates }
}

function measureRate(roundTrip: () => number, times: number): number {
  const before = process.cpuUsage()
  let sum = 0
  for (let i = 0; i < times; i++) sum += roundTrip()
  const { user, system } = process.cpuUsage(before)
  if (sum !== times * 6) throw new Error('a round trip lost something')
  return (times / (user + system)) * 1e6
}

function computeSpread(values: readonly number[]): Spread {
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) }
}
