/** Which databases take no writes, by what this agent has last seen of the store of Patroni. */
import * as v from 'valibot'
import { advise } from '../../base/advice.js'
import { parsedJson } from '../../base/json.js'
import type { Millis } from '../../base/machine.js'
import { shellWord } from '../../base/shell-word.js'
import type { Finding } from '../../cluster/reports/finding.js'
import { keysAt, type Document } from './document.js'
import { patronictl } from './patronictl.js'

export interface SeenStore {
  readonly document: Document
  /** Since the store has last answered this agent. */
  readonly silence: Millis
  /** What the Patronis of this host ask for, such as `service/shop/`: an agent that starts may get no document. */
  readonly asked: Iterable<string>
}

/** Of Patroni's dynamic configuration, with its defaults; times in seconds. */
const Rules = v.object({
  loop_wait: v.fallback(v.number(), 10),
  retry_timeout: v.fallback(v.number(), 10),
  pause: v.fallback(v.boolean(), false),
  failsafe_mode: v.fallback(v.boolean(), false),
})

/** The key that Patroni has for each database from its first start on. */
const BEGUN = 'initialize'

/** @param outage the finding of why the voters of the locks, who keep the store, do not answer */
export function unwritable(
  { document, silence, asked }: SeenStore,
  outage: Finding<string> | undefined,
): Finding[] {
  const known = [...document.keys.keys()]
    .filter((key) => key.endsWith(`/${BEGUN}`) && !key.endsWith(`/members/${BEGUN}`))
    .map((key) => key.slice(0, -BEGUN.length))
  const folders = outage !== undefined && document.index === 0 ? [...asked] : known
  return folders.sort().flatMap((folder): Finding[] => {
    const database = folder.replace(/^service\/|\/$/g, '')
    const config = Buffer.from(document.keys.get(`${folder}config`)?.value ?? '', 'base64')
    const rules = v.parse(Rules, Object.assign({}, parsedJson(config.toString())))
    // A Patroni that pauses leaves its server as it is, whatever the store says.
    if (rules.pause) return []
    const says = (why: string) =>
      ({
        code: 'database.unwritable',
        database,
        what: `${database} takes no writes: ${why}`,
      }) as const
    if (outage !== undefined) {
      const hasGivenUp = silence >= (rules.loop_wait + rules.retry_timeout) * 1000
      if (!hasGivenUp || rules.failsafe_mode) return []
      const why = 'a primary steps down where the store of Patroni does not answer'
      return [{ ...says(why), grave: true, next: outage.next, steps: outage.steps }]
    }
    if (document.keys.has(`${folder}leader`)) return []
    if (keysAt(document, `${folder}members/`, true).length === 0) {
      const next = `Start Patroni on its hosts. If the database is gone for good, ${patronictl(folder, 'remove')} ends this finding.`
      // It may have been shut down on purpose.
      return [{ ...says('none of its Patronis runs'), grave: false, ...advise(next) }]
    }
    const next =
      'A replica takes over within seconds if it has every row. If none does, start Patroni on the host of the ' +
      `last primary, which \`murmur explain database ${shellWord(database)}\` names. As a last resort, ` +
      `${patronictl(folder, 'failover')} lets you choose another server: rows that it lacks are lost.`
    return [{ ...says('none of its servers is the primary'), grave: true, ...advise(next) }]
  })
}
