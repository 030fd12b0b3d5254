/**
 * Implements `murmur key status`: each node's keys, and what blocks the next step of a key
 * rotation.
 */
import { ENCRYPTION_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { parseEncryptionState } from '../../../reports/metadata/encryption-metadata.ts'
import { callAgent } from '../../../cli/client/api.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { formatProblems } from '../../common/cli/findings-layout.ts'
import { getTextFormat } from '../../../cli/queries/print-response.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'

/** The codes of the doctor's findings about keys. */
const KEY_FINDING_CODES = /^(key|keyring|encryption)\./

export async function printKeyStatus(
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  const { members } = await callAgent(url, 'GET /v1/gossip', {})
  const doctor = await callAgent(url, 'GET /v1/doctor', {})
  // A ring member that was stopped with `murmur leave` will return, and then needs the keys.
  const listed = members.some(({ gone }) => gone !== null)
    ? (await callAgent(url, 'GET /v1/status', {})).nodes
    : []
  const staying = new Set(
    listed.filter(({ state }) => state !== 'left').map(({ hostId }) => hostId),
  )
  const nodes = members
    .filter(({ gone, hostId }) => gone === null || staying.has(hostId))
    .map(({ name, hostId, liveness, facts }) => {
      const encryption = parseEncryptionState(
        facts.find(({ key }) => key === ENCRYPTION_METADATA_KEY)?.text,
      )
      return { name, hostId, liveness, encryption: encryption.mode, keys: encryption.keys }
    })
    .sort((a, b) => compareNatural(a.name, b.name) || compareNatural(a.hostId, b.hostId))
  const findings = doctor.findings.filter(({ code }) => KEY_FINDING_CODES.test(code))
  const lines = options.json
    ? [JSON.stringify({ nodes, findings }, null, 2)]
    : [
        ...formatKeyTable(escapeDeep(nodes)),
        ...(findings.length === 0 ? [] : ['']),
        ...formatProblems(escapeDeep(findings), url, getTextFormat(context.out)),
      ]
  context.out.write(`${lines.join('\n')}\n`)
}

function formatKeyTable(
  nodes: readonly { name: string; liveness: string; encryption: string; keys: readonly string[] }[],
): string[] {
  const rows = nodes.map(({ name, liveness, encryption, keys }) => {
    return [name, liveness, encryption, keys.length === 0 ? '-' : keys.join(' ')]
  })
  return formatTable([['Node', 'State', 'Encryption', 'Keys'], ...rows])
}
