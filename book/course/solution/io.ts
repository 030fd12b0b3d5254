/** What a node needs outside the simulator: a durable WAL, a UDP socket, and encryption. */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from 'node:fs'
import { readFileSync, renameSync, rmSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Address } from '../../../src/base/machine.ts'
import type { Position } from '../given/log.ts'
import { Log } from './interfaces.ts'

const TEMP_SUFFIX = '.new'
const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16

// ANCHOR: disk
/** The WAL of chapter 13 in a file, with one line per call: a list of records, or a new `first`. */
export class DiskLog extends Log {
  private readonly path: string

  constructor(path: string) {
    mkdirSync(dirname(path), { recursive: true })
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []
    let first: Position = 0
    let records: Uint8Array[] = []
    // Anything after the last newline is a torn write.
    for (const line of lines.slice(0, -1)) {
      const entry = JSON.parse(line) as number | string[]
      if (typeof entry !== 'number') records.push(...entry.map((hex) => Buffer.from(hex, 'hex')))
      else {
        records = records.slice(entry - first)
        first = entry
      }
    }
    super(first, records)
    this.path = path
    // The old file stays in place until the new one is complete and durable.
    rmSync(path + TEMP_SUFFIX, { force: true })
    addLines(path + TEMP_SUFFIX, first, records.map(toHex))
    renameSync(path + TEMP_SUFFIX, path)
    // Otherwise a power loss could bring the old file back, without the records appended since.
    syncDirectory(dirname(path))
    // The directory itself may have just been created.
    syncDirectory(dirname(dirname(path)))
  }

  override async append(records: readonly Uint8Array[]): Promise<Position> {
    const position = await super.append(records)
    addLines(this.path, records.map(toHex))
    return position
  }

  override async trim(before: Position): Promise<void> {
    await super.trim(before)
    addLines(this.path, this.first)
  }
}

function addLines(path: string, ...entries: readonly (number | string[])[]): void {
  const file = openSync(path, 'a')
  writeSync(file, entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  fsyncSync(file)
  closeSync(file)
}

/** Makes the creation or renaming of the files in a directory durable. */
function syncDirectory(path: string): void {
  const directory = openSync(path, 'r')
  fsyncSync(directory)
  closeSync(directory)
}

function toHex(record: Uint8Array): string {
  return Buffer.from(record).toString('hex')
}
// ANCHOR_END: disk

// ANCHOR: transport
/** A UDP socket that is bound to one address, such as `127.0.0.1:7960`. */
export class Transport {
  private readonly socket = createSocket('udp4')

  constructor(
    self: Address,
    onMessage: (from: Address, bytes: Uint8Array) => void,
    onReady: () => void,
  ) {
    // A failure to bind is fatal. Any other error amounts to a lost message.
    this.socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.syscall === 'bind') throw error
    })
    this.socket.on('message', (bytes, { address, port }) => onMessage(`${address}:${port}`, bytes))
    const [host, port] = self.split(':')
    this.socket.bind(Number(port), host, onReady)
  }

  send(to: Address, bytes: Uint8Array): void {
    const [host, port] = to.split(':')
    // The callback discards a send error: the protocols already tolerate lost messages.
    this.socket.send(bytes, Number(port), host, () => undefined)
  }

  close(): void {
    this.socket.close()
  }
}
// ANCHOR_END: transport

// ANCHOR: cipher
/** Authenticated encryption. A sealed message is the nonce, the ciphertext and the tag. */
export class Cipher {
  private readonly key: Uint8Array

  constructor(key: Uint8Array) {
    this.key = key
  }

  seal(message: Uint8Array): Uint8Array {
    const nonce = randomBytes(NONCE_BYTES)
    const cipher = createCipheriv(CIPHER, this.key, nonce)
    return Buffer.concat([nonce, cipher.update(message), cipher.final(), cipher.getAuthTag()])
  }

  open(sealed: Uint8Array): Uint8Array | undefined {
    if (sealed.length < NONCE_BYTES + TAG_BYTES) return undefined
    const nonce = sealed.subarray(0, NONCE_BYTES)
    const ciphertext = sealed.subarray(NONCE_BYTES, -TAG_BYTES)
    const decipher = createDecipheriv(CIPHER, this.key, nonce, { authTagLength: TAG_BYTES })
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    try {
      return Buffer.concat([decipher.update(ciphertext), decipher.final()])
    } catch {
      return undefined
    }
  }
}
// ANCHOR_END: cipher
