/** Reads and validates the settings and the key in a service's working directory. */
import { readFileSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import * as v from 'valibot'
import { splitAddress } from '../../../src/base/address.ts'

const KEY_BYTES = 32

const addressSchema = v.pipe(
  v.string(),
  // A peer is recognized by the source address of its datagrams, so a host name would never match.
  v.check(
    (text) => isIPv4(splitAddress(text)?.host ?? '') && splitAddress(text)?.port !== undefined,
    'Expected an IPv4 address and a port, such as 127.0.0.1:7971',
  ),
)

const settingsSchema = v.pipe(
  v.strictObject({ self: addressSchema, peers: v.array(addressSchema) }),
  v.check(
    ({ self, peers }) => new Set([self, ...peers]).size === peers.length + 1,
    'An address is listed twice',
  ),
)

type ServiceSettings = v.InferOutput<typeof settingsSchema> & { readonly key: Uint8Array }

/** Exits with code 2 if a file is missing or invalid. */
export function readSettings(): ServiceSettings {
  const text = readRequired('settings.json').toString()
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), settingsSchema), text)
  if (!parsed.success) return reject('settings.json', v.summarize(parsed.issues))
  const key = readRequired('key')
  if (key.length !== KEY_BYTES) return reject('key', `has ${key.length} bytes, not ${KEY_BYTES}`)
  return { ...parsed.output, key }
}

function readRequired(file: string): Buffer {
  try {
    return readFileSync(file)
  } catch (error) {
    return reject(file, String(error))
  }
}

function reject(file: string, problem: string): never {
  console.error(`${file}: ${problem}`)
  process.exit(2)
}
