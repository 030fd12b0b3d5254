/** Finds databases that accept no writes, from this agent's last view of Patroni's store. */
import * as v from 'valibot'
import { tryParseJson } from '../../../base/wire/json.ts'
import { command, msg } from '../../../base/text/message.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { selectKeys } from './document.ts'
import { formatPatronictlCommand } from './patronictl.ts'
import type { ConsulStore } from './consul-store.ts'

/**
 * The relevant part of Patroni's dynamic configuration, with its defaults. Times are in seconds.
 */
const PatroniConfigSchema = v.object({
  loop_wait: v.fallback(v.number(), 10),
  retry_timeout: v.fallback(v.number(), 10),
  pause: v.fallback(v.boolean(), false),
  failsafe_mode: v.fallback(v.boolean(), false),
})

/** Patroni creates this key when a database first starts. */
const INITIALIZE_KEY = 'initialize'

/**
 * @param requestedFolders the key prefixes that local Patronis have requested, such as
 *   `service/shop/`. Used if a starting agent could not load the document.
 * @param outage the finding that explains why the lock voters, which hold the store, are
 *   unavailable
 */
export function findUnwritableDatabases(
  { latest: document, msSinceLastResponse }: Pick<ConsulStore, 'latest' | 'msSinceLastResponse'>,
  requestedFolders: Iterable<string>,
  outage: Finding<string> | undefined,
): Finding[] {
  const storedFolders = [...document.keys.keys()]
    .filter(
      (key) => key.endsWith(`/${INITIALIZE_KEY}`) && !key.endsWith(`/members/${INITIALIZE_KEY}`),
    )
    .map((key) => key.slice(0, -INITIALIZE_KEY.length))
  const folders =
    outage !== undefined && document.index === 0 ? [...requestedFolders] : storedFolders
  return folders.sort().flatMap((folder): Finding[] => {
    const database = folder.replace(/^service\/|\/$/g, '')
    const config = Buffer.from(document.keys.get(`${folder}config`)?.value ?? '', 'base64')
    const patroniConfig = v.parse(
      PatroniConfigSchema,
      Object.assign({}, tryParseJson(config.toString())),
    )
    // A paused Patroni leaves its server alone, whatever the state of the store.
    if (patroniConfig.pause) return []
    if (outage !== undefined) {
      const hasTimedOut =
        msSinceLastResponse >= (patroniConfig.loop_wait + patroniConfig.retry_timeout) * 1000
      if (!hasTimedOut || patroniConfig.failsafe_mode) return []
      return [createFinding('database.unwritable', { database, reason: 'no-store' }, outage.steps)]
    }
    if (document.keys.has(`${folder}leader`)) return []
    if (selectKeys(document, `${folder}members/`, true).length === 0) {
      return [
        createFinding('database.unwritable', { database, reason: 'no-members' }, [
          'Start Patroni on the hosts of the database',
          `If the database no longer exists, run ${formatPatronictlCommand(folder, 'remove')} to clear this finding`,
        ]),
      ]
    }
    return [
      createFinding('database.unwritable', { database, reason: 'no-primary' }, [
        'Wait a few seconds: a replica that is up to date takes over automatically',
        msg`If none does, start Patroni on the host of the last primary.
          ${command('explain database', database)} shows which one that was`,
        `As a last resort, promote another server with ${formatPatronictlCommand(folder, 'failover')}. Rows that it lacks will be lost`,
      ]),
    ]
  })
}
