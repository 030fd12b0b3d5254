/**
 * Judges changes of settings: the cluster's own, and those that users name themselves. A value that users
 * give must fit into the record, which every node holds and sends whole, and into the fact that carries
 * the pending change.
 */
import { utf8Length } from '../../base/utf8.js'
import { canonicalValue, problemOf, isOwn, ownPart } from '../cluster-settings.js'
import { FEATURE_LEVELS, hasFeature } from '../record/features.js'
import { SETTING_VALUE_BYTES } from '../record/fields.js'
import { cutShort, type ConfigEntry, type RingRecord } from '../record/record.js'
import { hasRoom, overfull } from './room.js'
import { command, done, refused, noEffect, type RequestVerdict } from './step.js'

/** Longest name that users give, after `app.`; SETTING_NAME_BYTES has room for both. */
const NAME_BYTES = 64
/** Bytes of all settings that users name, names and values together: every record carries them. */
const ALL_BYTES = 65_536
/** Characters of a value that the record repeats in its reason for the change. */
const VALUE_SHOWN = 60

/**
 * Characters that no name has: controls, spaces and lone surrogates. Listed by number, since classes
 * of characters change with the version of Unicode, and all nodes must judge alike.
 */
const UNFIT = /[\u0000-\u0020\u007f-\u00a0\ud800-\udfff]/u
/** A lone surrogate, which UTF-8 cannot encode. */
const BROKEN = /[\ud800-\udfff]/u

const SETTINGS = command('to see those there are', 'config', 'get')

/** @param value '' restores the default */
export function judgeConfigure(record: RingRecord, name: string, value: string): RequestVerdict {
  if (isOwn(name)) return judgeOwn(record, name, value)
  const problem = problemOf(name, value)
  if (problem !== undefined) return refused(problem, SETTINGS)
  const usual = canonicalValue(name, '')
  const wanted = canonicalValue(name, value)
  const held = record.config.find((entry) => entry.name === name)?.value ?? usual
  if (held === wanted) return noEffect(`${name} is ${wanted} already`)
  const config = withEntry(record.config, name, wanted === usual ? '' : wanted)
  return done({ ...record, config }, `${name} from ${held} to ${wanted}`)
}

/** Judges a setting that users name themselves. @param value '' unsets it */
function judgeOwn(record: RingRecord, name: string, value: string): RequestVerdict {
  const problem = problemWith(record, name, value)
  if (problem !== undefined) return problem
  const held = record.config.find((entry) => entry.name === name)?.value ?? ''
  if (held === value)
    return value === ''
      ? noEffect(`${name} is not set`, SETTINGS)
      : noEffect(`${name} is so already`)
  const next = { ...record, config: withEntry(record.config, name, value) }
  const bytes = next.config.reduce((sum, entry) => sum + bytesOf(entry), 0)
  if (bytes > ALL_BYTES)
    return refused(
      `settings of your own would take ${bytes} bytes with ${name}, and ${ALL_BYTES} are the most`,
      'Take those away that nobody needs: `murmur config reset NAME`.',
    )
  // A proposal carries the pending intents beside the record, with the values in them. However short this value is,
  // the next may be the longest, and even a proposal that refuses it has to fit.
  if (value !== '' && !hasRoom(next, SETTING_VALUE_BYTES))
    return (
      overfull(next) ??
      refused(`the record of the ring has no room for ${name}`, 'Give it a shorter value.')
    )
  const said = value.length <= VALUE_SHOWN ? value : cutShort(record, value, VALUE_SHOWN)
  return done(next, value === '' ? `${name} is unset` : `${name} is set to ${said}`)
}

/** The settings with one of them changed, in order of name. @param value '' removes the setting */
function withEntry(
  config: readonly ConfigEntry[],
  name: string,
  value: string,
): readonly ConfigEntry[] {
  const others = config.filter((entry) => entry.name !== name)
  if (value === '') return others
  return [...others, { name, value }].sort((a, b) => (a.name < b.name ? -1 : 1))
}

function problemWith(record: RingRecord, name: string, value: string): RequestVerdict | undefined {
  if (!hasFeature(record.features, 'customSettings')) {
    const why = 'once all its agents are of a murmur that knows such settings'
    return refused(
      `${name} needs feature level ${FEATURE_LEVELS.customSettings}, and the ring is at ${record.features}`,
      command(why, 'config', 'upgrade'),
    )
  }
  const size = utf8Length(ownPart(name))
  if (size < 1 || size > NAME_BYTES || UNFIT.test(name))
    return refused(
      `${JSON.stringify(name)} is no name of a setting`,
      `Give 1 to ${NAME_BYTES} bytes after "app.", without spaces: app.schema.`,
    )
  const bytes = utf8Length(value)
  if (bytes > SETTING_VALUE_BYTES)
    return refused(
      `the value of ${name} has ${bytes} bytes, and ${SETTING_VALUE_BYTES} are the most`,
      'Keep it elsewhere, as a row or a file, and set its name here.',
    )
  return BROKEN.test(value) ? refused(`the value of ${name} is no text`, 'Give UTF-8.') : undefined
}

function bytesOf({ name, value }: ConfigEntry): number {
  return isOwn(name) ? utf8Length(name) + utf8Length(value) : 0
}
