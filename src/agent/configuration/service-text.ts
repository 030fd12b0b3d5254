/** A service as settings name it: `web:8080`, `web:10.0.0.7:8080`, `web:8080 http=/health tag=blue text.version=3`. */
import * as v from 'valibot'
import { joinAddress } from '../../base/address.js'
import { wishes, type ServiceWish } from '../../client/wishes.js'

/** A service and how it is checked. The command is for those who start the agent: no request may give one. */
export interface ServiceSetting extends ServiceWish {
  readonly command?: string | undefined
  /** Seconds after which one that does not come up is told of no more, as those ask who register at Consul's port. */
  readonly forget?: number | undefined
}

/** The id of a service for which nobody gives one: as settings name it, so two at different hosts are two. */
export function idOf({ name, host, port }: Pick<ServiceWish, 'name' | 'host' | 'port'>): string {
  return `${name}:${host === undefined ? port : joinAddress(host, port)}`
}

/** Words that may stand behind a service. */
const WORDS =
  'http=/PATH, https=/PATH, command=COMMAND, heartbeat=SECONDS, every=SECONDS, tag=TAG and text.NAME=TEXT'

/** @returns the problem with the text as a string */
export function readService(text: string): ServiceSetting | string {
  const [, name = '', host, port, rest = ''] =
    /^([^\s:]*):(?:(\S+):)?(\d+)(?: +(.*))?$/s.exec(text.trim()) ?? []
  if (name === '') return `invalid service ${JSON.stringify(text)}; expected NAME:PORT`
  const [words = '', command] = rest.split(/(?:^| )command=(.*)/s)
  const tags: string[] = []
  const texts = new Map<string, string>()
  const fields: Record<string, unknown> = { name, port: Number(port), tags }
  if (host !== undefined) fields['host'] = host.replace(/^\[(.*)\]$/, '$1')
  for (const word of words.split(/\s+/).filter((each) => each !== '')) {
    const [, key = '', value = ''] = /^([^=]+)=(.*)$/s.exec(word) ?? []
    if (key === 'tag') tags.push(value)
    else if (key.startsWith('text.')) texts.set(key.slice('text.'.length), value)
    else if (key === 'http' || key === 'https') fields[key] = value
    else if (key === 'every' || key === 'heartbeat') fields[key] = Number(value)
    else return `unknown service option ${JSON.stringify(word)}; valid options are ${WORDS}`
  }
  const read = v.safeParse(wishes.service, { ...fields, texts: Object.fromEntries(texts) })
  if (read.success) return { ...read.output, ...(command !== undefined && { command }) }
  const [{ path = [], message }] = read.issues
  return `${path.map(({ key }) => String(key)).join('.')} of ${JSON.stringify(text)}: ${message}`
}
