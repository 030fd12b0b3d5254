/**
 * Parses the `service` setting: `web:8080`, `web:10.0.0.7:8080`,
 * `web:8080 http=/health tag=blue text.version=3`.
 */
import { existsSync } from 'node:fs'
import * as v from 'valibot'
import { joinAddress } from '../../base/address.ts'
import { requestSchemas, type ServiceDefinition } from '../../client/api/request-schemas.ts'
import { scanOptions } from './service-syntax.ts'
import { convertDuration, hintAtTimeUnits } from '../../base/text/quantity.ts'

/**
 * A service and its health check. Only the agent's settings may specify a `command`, never an API
 * request.
 */
export interface ServiceSetting extends ServiceDefinition {
  readonly command?: string | undefined
  /**
   * Deregisters the service after it has been unhealthy for this many seconds. Set through the
   * Consul-compatible API.
   */
  readonly forget?: number | undefined
}

/**
 * The default ID has the form used in settings. It includes the host, so that instances on
 * different hosts stay distinct.
 */
export function getDefaultServiceId({
  name,
  host,
  port,
}: Pick<ServiceDefinition, 'name' | 'host' | 'port'>): string {
  return `${name}:${host === undefined ? port : joinAddress(host, port)}`
}

const VALID_OPTIONS =
  'http=/PATH, https=/PATH, command=COMMAND, heartbeat=SECONDS, every=SECONDS, tag=TAG and text.NAME=TEXT'

/** @returns the service, or an error message */
export function parseServiceSetting(text: string): ServiceSetting | string {
  const [, name = '', host, port, rest = ''] =
    /^([^\s:]*):(?:(\S+):)?(\d+)(?:\s+(.*))?$/s.exec(text.trim()) ?? []
  if (name === '') return `invalid service ${JSON.stringify(text)}; expected NAME:PORT`
  let command: string | undefined
  const tags: string[] = []
  const texts = new Map<string, string>()
  const fields: Record<string, unknown> = { name, port: Number(port), tags }
  if (host !== undefined) fields['host'] = host.replace(/^\[(.*)\]$/, '$1')
  for (const { key, value, source } of scanOptions(rest)) {
    if (key === 'tag') tags.push(value)
    else if (key === 'command') command = getShellCommand(source, value)
    else if (key.startsWith('text.')) texts.set(key.slice('text.'.length), value)
    else if (key === 'http' || key === 'https') fields[key] = value
    else if (key === 'every' || key === 'heartbeat') {
      const hint = hintAtTimeUnits(value, 's')
      if (hint !== '') return `invalid service option ${JSON.stringify(source)}${hint}`
      fields[key] = convertDuration(value, 's') ?? Number(value)
    } else
      return `unknown service option ${JSON.stringify(source)}; valid options are ${VALID_OPTIONS}`
  }
  const parsed = v.safeParse(requestSchemas.service, {
    ...fields,
    texts: Object.fromEntries(texts),
  })
  if (parsed.success) return { ...parsed.output, ...(command !== undefined && { command }) }
  const [{ path = [], message }] = parsed.issues
  return `${path.map(({ key }) => String(key)).join('.')} of ${JSON.stringify(text)}: ${message}`
}

/**
 * Quotes around a whole command only mark where it ends, unless they enclose the path of a program,
 * as in `command="/opt/my app/check"`. The shell needs those.
 */
function getShellCommand(option: string, value: string): string {
  const path = value.replace(/\$\{?(\w+)\}?/g, (_, name: string) => process.env[name] ?? '')
  return existsSync(path) ? option.slice('command='.length) : value
}
