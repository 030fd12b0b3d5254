/** Reads the JSON logs of the lab's agents. */
import { readFileSync } from 'node:fs'
import * as v from 'valibot'
import { tryParseJson } from '../../src/base/wire/json.ts'

const LoggedEvent = v.object({
  time: v.string(),
  event: v.string(),
  node: v.string(),
  keys: v.optional(v.array(v.string())),
})

export function readLoggedEvents(agent: string, event: string) {
  return readFileSync(`${agent}.log`, 'utf8')
    .split('\n')
    .filter((line) => line.includes(event))
    .map(tryParseJson)
    .filter((entry) => v.is(LoggedEvent, entry))
    .filter((entry) => entry.event === event)
    .map((entry) => ({ ...entry, time: Date.parse(entry.time) }))
}
