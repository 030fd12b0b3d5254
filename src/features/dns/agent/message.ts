/**
 * Encodes DNS responses with name compression (RFC 1035, 4.1.4), which dns-packet lacks. Only owner
 * names are compressed, because RFC 2782 forbids it for the target of an SRV record.
 */
import { encode, type Answer, type Question } from 'dns-packet'

export interface DnsResponse {
  readonly id: number
  /** The header's flags and response code. */
  readonly flags: number
  readonly questions: readonly Question[]
  readonly answers: readonly Answer[]
  readonly authorities: readonly Answer[]
  readonly additionals: readonly Answer[]
}

export const HEADER_BYTES = 12
const ANSWER_COUNT_OFFSET = 6
const POINTER_FLAG = 0xc000
/** A pointer has 14 bits. */
const MAX_POINTER_OFFSET = 0x3fff
const POINTER_BYTES = 2
/** An SRV record's type, class, TTL, data length, priority, weight and port. */
const BYTES_BEFORE_SRV_TARGET = 16

export function encodeResponse(response: DnsResponse): Buffer {
  const { id, flags, questions, answers, authorities, additionals } = response
  const head = encode({ type: 'response', id, flags, questions: [...questions] })
  const sections = [answers, authorities, additionals]
  sections.forEach(({ length }, i) => head.writeUInt16BE(length, ANSWER_COUNT_OFFSET + 2 * i))

  const names = new NameTable()
  if (questions[0] !== undefined) names.add(questions[0].name, HEADER_BYTES)
  const chunks = [head]
  let offset = head.length
  for (const record of sections.flat()) {
    const owner = names.compress(record.name)
    const body = encodeRecordBody(record)
    offset += owner.length
    if (record.type === 'SRV') names.add(record.data.target, offset + BYTES_BEFORE_SRV_TARGET)
    offset += body.length
    chunks.push(owner, body)
  }
  return Buffer.concat(chunks)
}

/** Returns the longest prefix of the answers that fits. Their owner must be the queried name. */
export function takeAnswersThatFit(all: Iterable<Answer>, freeBytes: number) {
  const answers: Answer[] = []
  let size = 0
  for (const answer of all) {
    size += POINTER_BYTES + encodeRecordBody(answer).length
    if (size > freeBytes) return { answers, isComplete: false }
    answers.push(answer)
  }
  return { answers, isComplete: true }
}

/** Encodes everything after the owner name. */
function encodeRecordBody(record: Answer): Buffer {
  const rootNameBytes = 1
  return encode({ answers: [{ ...record, name: '.' }] }).subarray(HEADER_BYTES + rootNameBytes)
}

/** The offsets of the uncompressed names in a message, and of their suffixes. */
class NameTable {
  /** Bounded by `MAX_POINTER_OFFSET`. */
  private readonly offsets = new Map<string, number>()

  add(name: string, start: number): void {
    const labels = splitLabels(name)
    let offset = start
    for (const [i, label] of labels.entries()) {
      const suffix = labels.slice(i).join('.')
      if (offset > MAX_POINTER_OFFSET || this.offsets.has(suffix)) return
      this.offsets.set(suffix, offset)
      offset += 1 + Buffer.byteLength(label)
    }
  }

  /** Encodes a name, with a pointer in place of its longest known suffix. */
  compress(name: string): Buffer {
    const labels = splitLabels(name)
    const bytes: number[] = []
    for (const [i, label] of labels.entries()) {
      const offset = this.offsets.get(labels.slice(i).join('.'))
      if (offset !== undefined)
        return Buffer.from([...bytes, (POINTER_FLAG | offset) >> 8, offset & 0xff])
      bytes.push(Buffer.byteLength(label), ...Buffer.from(label))
    }
    return Buffer.from([...bytes, 0])
  }
}

function splitLabels(name: string): string[] {
  return name.split('.').filter((label) => label !== '')
}
