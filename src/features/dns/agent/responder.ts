/** Turns a DNS query into a response: validation, EDNS, response codes and truncation. */
import {
  AUTHORITATIVE_ANSWER,
  DNSSEC_OK,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  type DecodedPacket,
  type OptAnswer,
} from 'dns-packet'
import type { Random } from '../../../base/random.ts'
import { encodeResponse, takeAnswersThatFit, type DnsResponse } from './message.ts'
import { findApex, matchName, type DnsZoneData, type NameMatch } from './names.ts'
import {
  buildApexRecords,
  buildRecords,
  createSoaRecord,
  type RecordSet,
  type RecordSource,
} from './records.ts'

export type DnsTransport = 'udp' | 'tcp'

/** Response codes of RFC 1035. */
const RCODE = {
  ok: 0,
  formatError: 1,
  serverFailure: 2,
  nameError: 3,
  notImplemented: 4,
  refused: 5,
} as const
/** The upper bits of response code 16, BADVERS (RFC 6891). */
const EXTENDED_RCODE_BAD_VERSION = 1
/** The opcode bits of the header flags. Opcode 0 is a standard query. */
const OPCODE_MASK = 0x7800

/** Ample for a name of at most 255 bytes and a few options. */
export const MAX_QUERY_BYTES = 1232
/** The limit for a UDP client that does not advertise a larger one with EDNS. */
const MAX_PLAIN_UDP_BYTES = 512
/** The largest UDP payload over IPv4, and the largest value of TCP's two-byte length prefix. */
const MAX_RESPONSE_BYTES = { udp: 65_507, tcp: 65_535 } as const

export async function buildDnsResponse(
  query: DecodedPacket,
  transport: DnsTransport,
  source: RecordSource,
): Promise<Buffer> {
  const { id = 0, flags = 0, questions = [], additionals = [] } = query
  const [question] = questions
  const [edns, extraEdns] = additionals.filter((record) => record.type === 'OPT')
  const createResponse = (bits: number): DnsResponse => ({
    id,
    flags: (flags & (OPCODE_MASK | RECURSION_DESIRED)) | bits,
    questions: questions.length === 1 ? questions : [],
    answers: [],
    authorities: [],
    additionals: edns === undefined ? [] : [createOptRecord(edns)],
  })

  if ((flags & OPCODE_MASK) !== 0) return encodeResponse(createResponse(RCODE.notImplemented))
  // RFC 9619 allows only one question, and RFC 6891 only one OPT record.
  if (question === undefined || questions.length > 1 || extraEdns !== undefined)
    return encodeResponse(createResponse(RCODE.formatError))
  // The OPT record carries the error.
  if (edns !== undefined && edns.ednsVersion > 0) return encodeResponse(createResponse(RCODE.ok))

  const name = question.name.toLowerCase()
  const apex = findApex(name, source.data)
  if (apex === undefined || (question.class !== 'IN' && question.class !== 'ANY'))
    return encodeResponse(createResponse(RCODE.refused))

  const match = matchName(name, source.data)
  // A load balancer keeps its servers after a failure, but drops them after a denial.
  if (name !== apex && isDoubtfulDenial(match, source.data))
    return encodeResponse(createResponse(RCODE.serverFailure))
  const records =
    name === apex
      ? buildApexRecords(question, source.data)
      : match && (await buildRecords(question, match, source))
  const response = createResponse(AUTHORITATIVE_ANSWER)
  const positive =
    records && (await encodeRecords(response, records, transport, edns, source.random))
  if (positive !== undefined) return positive
  // A service without healthy instances still exists, and NXDOMAIN would deny its tags' names too.
  // But HAProxy takes an empty answer for a failure, so an RFC 2782 name needs NXDOMAIN.
  const isEmptySrvName = match?.kind === 'service' && match.isSrvOnly && isDenial(match)
  const code = records === undefined || isEmptySrvName ? RCODE.nameError : RCODE.ok
  const negative = createResponse(AUTHORITATIVE_ANSWER | code)
  return encodeResponse({ ...negative, authorities: [createSoaRecord(apex)] })
}

/** Whether a match says that the name does not exist, or that no instance is up. */
function isDenial(match: NameMatch | undefined): boolean {
  if (match === undefined) return true
  return match.kind === 'service' && !match.instances.some(({ state }) => state === 'up')
}

/** Whether a negative answer may be wrong, because this agent has just started or is cut off. */
function isDoubtfulDenial(match: NameMatch | undefined, data: DnsZoneData): boolean {
  if (!data.isComplete()) return isDenial(match)
  if (match?.kind !== 'service' || !data.isCutOff()) return false
  return isDenial(match) && match.instances.some(({ state }) => state === 'down')
}

function getSizeLimit(transport: DnsTransport, edns: OptAnswer | undefined): number {
  if (transport === 'tcp') return MAX_RESPONSE_BYTES.tcp
  return Math.min(Math.max(MAX_PLAIN_UDP_BYTES, edns?.udpPayloadSize ?? 0), MAX_RESPONSE_BYTES.udp)
}

/**
 * Adds as many answers as fit, because some resolvers use a truncated response without retrying
 * over TCP. Additional records are added only if all fit; a client can look them up itself.
 * @returns undefined if there are no answers
 */
async function encodeRecords(
  empty: DnsResponse,
  records: RecordSet,
  transport: DnsTransport,
  edns: OptAnswer | undefined,
  random: Random,
): Promise<Buffer | undefined> {
  const maxBytes = getSizeLimit(transport, edns)
  // Over TCP a retry would not help, so the response is not marked as truncated.
  const truncationFlag = transport === 'udp' ? TRUNCATED_RESPONSE : 0
  const freeBytes = maxBytes - encodeResponse(empty).length
  const { answers, isComplete } = takeAnswersThatFit(records.answers, freeBytes)
  // Clients tend to use the first answer.
  random.shuffle(answers)
  if (!isComplete) return encodeResponse({ ...empty, flags: empty.flags | truncationFlag, answers })
  if (answers.length === 0) return undefined
  const additionals = [...((await records.listAdditionals?.()) ?? []), ...empty.additionals]
  const complete = encodeResponse({ ...empty, answers, additionals })
  return complete.length <= maxBytes ? complete : encodeResponse({ ...empty, answers })
}

function createOptRecord({ ednsVersion, flag_do }: OptAnswer): OptAnswer {
  return {
    type: 'OPT',
    name: '.',
    udpPayloadSize: MAX_QUERY_BYTES,
    extendedRcode: ednsVersion > 0 ? EXTENDED_RCODE_BAD_VERSION : 0,
    ednsVersion: 0,
    // RFC 3225 requires copying the DO bit.
    flags: flag_do ? DNSSEC_OK : 0,
    flag_do,
    options: [],
  }
}
