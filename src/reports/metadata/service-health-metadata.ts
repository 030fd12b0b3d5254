/**
 * Gossips the health of an agent's services. It is apart from their definitions, so that a change is
 * only a few bytes and spreads with the next messages. `words` is the output of a health check; that
 * name is public, and so frozen.
 */
import {
  choice,
  decodePrefix,
  encodeToBytes,
  flag,
  list,
  nullable,
  struct,
  textTruncatedToBytes,
  truncatedList,
  type Infer,
} from '../../base/wire/codec.ts'
import { findMetadataValue, UNHEALTHY_SERVICES_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { MemberView } from '../../gossip/view.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.ts'
import { markAgentText, type TextSource } from '../check-output.ts'
import {
  anyList,
  anyText,
  fitsIn,
  MAX_SERVICES,
  shortText,
  withExtension,
} from './service-codecs.ts'

/** For how many services the check output is published, and how many bytes of each. */
const MAX_CHECK_OUTPUTS = 28
const MAX_CHECK_OUTPUT_BYTES = 200

const outputText = textTruncatedToBytes(MAX_CHECK_OUTPUT_BYTES)

const UnhealthyState = struct({
  id: shortText,
  state: choice('starting', 'failing', 'draining'),
})

/** Why a service is not up. */
export interface UnhealthyService extends Infer<typeof UnhealthyState>, TextSource {
  /** The latest output of the service's health check, or the reason for its maintenance. */
  readonly words: string
  readonly isInMaintenance?: boolean
}

const CheckReport = struct({
  id: anyText,
  status: choice('passing', 'warning', 'critical'),
  output: outputText,
})
/** The state of a `PublishedCheck`. A check without a report is passing. */
export type CheckReport = Infer<typeof CheckReport> & TextSource
export type CheckStatus = CheckReport['status']

const HealthEntry = withExtension(
  struct({
    unhealthy: list(UnhealthyState, MAX_SERVICES),
    outputs: truncatedList(outputText, MAX_CHECK_OUTPUTS),
  }),
  withExtension(
    struct({
      /** One item per unhealthy service. */
      inMaintenance: list(flag, MAX_SERVICES),
      checks: anyList(CheckReport),
      nodeMaintenance: nullable(outputText),
    }),
    /** `isAgentText` of each unhealthy service, and then of each check. */
    anyList(flag),
  ),
)

/** The health of all services of one agent. */
export interface AgentHealth {
  readonly unhealthy: readonly UnhealthyService[]
  readonly checks?: readonly CheckReport[]
  /** The reason, if the whole node is in maintenance mode. */
  readonly nodeMaintenance?: string | undefined
}

/**
 * Shortens the output of checks as far as needed to fit in `maxBytes`.
 * @returns null if there is nothing to report
 */
export function encodeServiceHealth(
  health: AgentHealth,
  maxBytes = MAX_METADATA_VALUE_BYTES,
): Uint8Array | null {
  let maxChars = MAX_CHECK_OUTPUT_BYTES
  while (maxChars > 0 && !fitsIn(maxBytes, HealthEntry, toHealthEntry(health, maxChars)))
    maxChars = Math.floor(maxChars / 2)
  const entry = toHealthEntry(health, maxChars)
  if (health.unhealthy.length === 0 && entry.extension === undefined) return null
  return encodeToBytes(HealthEntry, entry, MAX_METADATA_VALUE_BYTES)
}

function toHealthEntry(
  { unhealthy, checks = [], nodeMaintenance }: AgentHealth,
  maxChars: number,
): Infer<typeof HealthEntry> {
  const details = {
    inMaintenance: unhealthy.map(({ isInMaintenance = false }) => isInMaintenance),
    checks: checks.map((check) => ({ ...check, output: check.output.slice(0, maxChars) })),
    nodeMaintenance: nodeMaintenance?.slice(0, maxChars) ?? null,
  }
  const flags = [...unhealthy, ...checks].map(({ isAgentText = false }) => isAgentText)
  const marks = flags.includes(true) ? flags : undefined
  const needsExtension =
    checks.length > 0 ||
    nodeMaintenance !== undefined ||
    details.inMaintenance.includes(true) ||
    marks !== undefined
  const outputs = unhealthy.map(({ words }) => words.slice(0, maxChars))
  return {
    base: { unhealthy, outputs },
    extension: needsExtension ? { base: details, extension: marks } : undefined,
  }
}

export function decodeServiceHealth(bytes: Uint8Array | undefined): Required<AgentHealth> {
  const entry = bytes && decodePrefix(HealthEntry, bytes)
  const { unhealthy = [], outputs = [] } = entry?.base ?? {}
  const { base: details, extension: marks = [] } = entry?.extension ?? {}
  return {
    unhealthy: unhealthy.map((service, index) => ({
      ...service,
      words: outputs[index] ?? '',
      ...markAgentText(marks[index]),
      ...(details?.inMaintenance[index] === true && { isInMaintenance: true }),
    })),
    checks: (details?.checks ?? []).map((check, index) => ({
      ...check,
      ...markAgentText(marks[unhealthy.length + index]),
    })),
    nodeMaintenance: details?.nodeMaintenance ?? undefined,
  }
}

export function getMemberHealth(member: Pick<MemberView, 'facts'>): Required<AgentHealth> {
  return decodeServiceHealth(findMetadataValue(member.facts, UNHEALTHY_SERVICES_METADATA_KEY))
}
