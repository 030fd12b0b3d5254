/**
 * Checks a `StoreTransport` directly, with messages to the store's own address. In a cluster, a
 * damaged message is rare, and retries hide it. `go/store/transport_check.go` takes the same steps.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorMessage } from '../base/text/error-details.ts'
import { formatDifference } from './difference.ts'
import { decodeReply, encodeMessage, type PeerReply } from './peer-messages.ts'
import type { StoreTransport } from './row-storage.ts'
import { LARGER_MESSAGE_BYTES, REQUIRED_MESSAGE_BYTES } from './size-limits.ts'

const MESSAGE_TIMEOUT_MS = 30_000
/** The store's server may still be starting. */
const CONNECT_TIMEOUT_MS = 10_000
const CONNECT_RETRY_MS = 100
const SMALLEST_MESSAGE_BYTES = 256
/** Most bytes are inside a character, so a transport that decodes each chunk by itself splits one. */
const FILLER = '🔑鍵é'.repeat(6) + '"\\\n'
const COUNTER_DIGITS = 7

export async function canSendTo(address: string, send: StoreTransport): Promise<boolean> {
  const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS)
  while (!signal.aborted)
    try {
      await send(address, encodeEcho(''), signal)
      return true
    } catch {
      await sleep(CONNECT_RETRY_MS)
    }
  return false
}

/** @throws at the first rule that the transport breaks */
export async function checkTransport(address: string, send: StoreTransport): Promise<void> {
  let messageCount = 0
  const echo = async (bytes: number): Promise<void> => {
    // The indentation varies, so that a chunk does not always end at the same place in a line.
    const text = ' '.repeat(COUNTER_DIGITS * messageCount++) + createText(bytes)
    const rule = `send must deliver a message of ${bytes} bytes and its reply`
    let reply: string
    try {
      reply = await send(address, encodeEcho(text), AbortSignal.timeout(MESSAGE_TIMEOUT_MS))
    } catch (cause) {
      if (bytes > REQUIRED_MESSAGE_BYTES) return
      throw new Error(`${rule}, but it failed: ${errorMessage(cause)}`, { cause })
    }
    const damage = findDamage(text, reply)
    if (damage !== undefined) throw new Error(`${rule} unchanged, but ${damage}`)
  }
  const sizes = [REQUIRED_MESSAGE_BYTES]
  for (let bytes = SMALLEST_MESSAGE_BYTES; bytes < REQUIRED_MESSAGE_BYTES; bytes *= 4)
    sizes.splice(-1, 0, bytes)
  for (const bytes of sizes) await echo(bytes)
  await Promise.all(sizes.map(echo)).catch((cause: unknown) => {
    throw new Error(`while calls overlap, ${errorMessage(cause)}`, { cause })
  })
  for (const bytes of LARGER_MESSAGE_BYTES) await echo(bytes)
}

function encodeEcho(text: string): string {
  return encodeMessage({ kind: 'echo', to: '', epoch: 0, keyspace: '', text })
}

/** Returns a text of about this size in JSON. Its lines are numbered, so their order matters. */
function createText(bytes: number): string {
  const lineBytes = COUNTER_DIGITS + Buffer.byteLength(JSON.stringify(FILLER)) - '""'.length
  return Array.from(
    { length: Math.floor(bytes / lineBytes) },
    (_, line) => String(line).padStart(COUNTER_DIGITS, '0') + FILLER,
  ).join('')
}

function findDamage(text: string, message: string): string | undefined {
  let reply: PeerReply
  try {
    reply = decodeReply(message)
  } catch (error) {
    return `the reply of ${Buffer.byteLength(message)} bytes is malformed: ${errorMessage(error)}`
  }
  if (reply.error !== undefined) return `handle received a malformed message: ${reply.error}`
  const sent = Buffer.from(text)
  if (reply.text !== text)
    return `its text differs ${formatDifference(sent, Buffer.from(reply.text ?? ''))}`
  // The same mistake in both directions can cancel out.
  if (reply.textBytes !== sent.length)
    return `handle received ${reply.textBytes} bytes of text instead of ${sent.length}`
  return undefined
}
