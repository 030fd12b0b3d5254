/** Formats the current PostgreSQL primary, and why each previous primary lost the role. */
import { databaseName, type DatabaseStory } from '../../client/database-answers.js'
import { plain, type Colours } from '../command-context.js'
import { formerLine } from './former-primary.js'
import { ago, dayAndTime } from './time.js'

export function databaseLines(
  story: DatabaseStory,
  now: number,
  colours: Colours = plain,
): string[] {
  const { terms } = story
  const database = databaseName(story)
  const [last, ...earlier] = terms
  if (last === undefined) return [`No primary of ${database} is known.`]
  const former = last.until === null ? earlier : terms
  const head =
    last.until === null
      ? `${colours.bold(database)}: ${colours.bold(last.primary)} has been the primary ${sinceWords(last.since, now)}, on node ${last.node.name}.`
      : `${colours.bold(database)}: ${colours.red('no primary')} ${sinceWords(last.until, now)}.`
  return [head, ...former.map((term) => `Previous primary: ${formerLine(term)}`)]
}

function sinceWords(time: string, now: number): string {
  const at = Date.parse(time)
  return `since ${dayAndTime(at)} (${ago(at, now)})`
}
