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
import { hasRoom, overfull, RESET_SETTINGS } from './room.js'
import { command, done, reject, noEffect, type RequestVerdict } from './step.js'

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

const SETTINGS = command('to list the settings', 'config', 'get')

/** @param value '' restores the default */
export function judgeConfigure(record: RingRecord, name: string, value: string): RequestVerdict {
  if (isOwn(name)) return judgeOwn(record, name, value)
  if (problemOf(name, value) !== undefined)
    return reject({ code: 'setting.invalid', setting: name, value }, SETTINGS)
  const usual = canonicalValue(name, '')
  const wanted = canonicalValue(name, value)
  const held = record.config.find((entry) => entry.name === name)?.value ?? usual
  if (held === wanted) return noEffect({ code: 'setting.unchanged', setting: name, value: wanted })
  const config = withEntry(record.config, name, wanted === usual ? '' : wanted)
  return done(
    { ...record, config },
    { code: 'setting.changed', setting: name, from: held, to: wanted },
  )
}

/** Judges a setting that users name themselves. @param value '' unsets it */
function judgeOwn(record: RingRecord, name: string, value: string): RequestVerdict {
  const problem = problemWith(record, name, value)
  if (problem !== undefined) return problem
  const held = record.config.find((entry) => entry.name === name)?.value ?? ''
  if (held === value)
    return value === ''
      ? noEffect({ code: 'app-setting.not-set', setting: name }, SETTINGS)
      : noEffect({ code: 'app-setting.unchanged', setting: name })
  const next = { ...record, config: withEntry(record.config, name, value) }
  const bytes = next.config.reduce((sum, entry) => sum + bytesOf(entry), 0)
  if (bytes > ALL_BYTES)
    return reject(
      { code: 'app-setting.total-too-large', setting: name, bytes, limit: ALL_BYTES },
      RESET_SETTINGS,
    )
  // A proposal carries the pending intents beside the record, with the values in them. However short this value is,
  // the next may be the longest, and even a proposal that refuses it has to fit.
  if (value !== '' && !hasRoom(next, SETTING_VALUE_BYTES))
    return (
      overfull(next) ??
      reject({ code: 'record.full-for-setting', setting: name }, 'Use a shorter value.')
    )
  if (value === '') return done(next, { code: 'app-setting.unset', setting: name })
  const shortened = value.length <= VALUE_SHOWN ? value : cutShort(record, value, VALUE_SHOWN)
  return done(next, { code: 'app-setting.set', setting: name, value: shortened })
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
    const required = FEATURE_LEVELS.customSettings
    return reject(
      { code: 'app-setting.needs-level', setting: name, required, level: record.features },
      command('once all agents are upgraded', 'config', 'upgrade'),
    )
  }
  const size = utf8Length(ownPart(name))
  if (size < 1 || size > NAME_BYTES || UNFIT.test(name))
    return reject(
      { code: 'app-setting.invalid-name', setting: name },
      `Use "app." followed by 1 to ${NAME_BYTES} bytes without spaces, such as app.schema.`,
    )
  const bytes = utf8Length(value)
  if (bytes > SETTING_VALUE_BYTES)
    return reject(
      { code: 'app-setting.too-large', setting: name, bytes, limit: SETTING_VALUE_BYTES },
      'Store the value in a row or a file, and put a reference to it in the setting.',
    )
  return BROKEN.test(value)
    ? reject({ code: 'app-setting.invalid-value', setting: name }, 'Use valid UTF-8.')
    : undefined
}

function bytesOf({ name, value }: ConfigEntry): number {
  return isOwn(name) ? utf8Length(name) + utf8Length(value) : 0
}
