/** Checks for chapter 30: crash recovery of the WAL, the UDP socket, and encryption. */
import { existsSync, linkSync, mkdtempSync, readFileSync } from 'node:fs'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { createSocket } from 'node:dgram'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Random } from '../../../src/base/random.ts'
import type { ContractFixture } from '../../../src/features/kv/core/contract/case.ts'
import type * as solution from '../solution/io.ts'
import { chapterOf, type Check, type Verdict } from '../chapter.ts'
import { Mistake } from '../given/cluster.ts'
import { keepsContract } from '../contract.ts'
import type { Wal } from '../given/log.ts'
import { Log } from '../solution/interfaces.ts'
import { answerOf } from '../waiting.ts'

/** Runs a check in a temporary directory. */
async function inFolder(checkRings: (folder: string) => Promise<Verdict>): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'mine-disk-'))
  try {
    return await checkRings(folder)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const meetsContract: Check<Promise<Verdict>> = {
  promise: 'the WAL meets the contract of chapter 13, also across restarts',
  question: 'Read the name of the failing case. What does the reopened log lack?',
  shipped: false,
  run: ({ file }, seed) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('io') as typeof solution
      let logs = 0
      const make = async (): Promise<ContractFixture<solution.DiskLog>> => {
        const path = join(folder, `n${logs++}`, 'log')
        let log = await Promise.resolve(new DiskLog(path))
        const reopen = async (): Promise<solution.DiskLog> => {
          await log.close()
          return (log = new DiskLog(path))
        }
        return { subject: log, reopen, end: () => log.close() }
      }
      return keepsContract(make, seed)
    }),
}

/** Truncates the file at every byte of the last append. */
const recoversTornWrite: Check<Promise<Verdict>> = {
  promise: 'a torn append is recovered completely or not at all, and later appends work',
  question: 'The last line has no newline. What happens to it, and to the next line appended?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('io') as typeof solution
      const path = join(folder, 'log')
      const copy = join(folder, 'copy')
      const readRecords = async (log: Wal): Promise<string> => {
        const found: string[] = []
        for await (const { record } of log.read(0)) found.push(Buffer.from(record).toString())
        return found.join(' ')
      }
      const reopen = (): Wal => {
        try {
          return new DiskLog(copy)
        } catch (thrown) {
          throw new Mistake(`after a torn append, the log does not open: ${String(thrown)}`)
        }
      }
      const log = new DiskLog(path)
      await log.append([Buffer.from('a')])
      const before = readFileSync(path).length
      await log.append([Buffer.from('b'), Buffer.from('c')])
      const whole = readFileSync(path)
      let right = 0
      for (let length = before; length <= whole.length; length++) {
        writeFileSync(copy, whole.subarray(0, length))
        const next = reopen()
        const kept = await readRecords(next)
        await next.append([Buffer.from('d')])
        const then = await readRecords(reopen())
        const isIntact = kept === 'a' || kept === 'a b c'
        if (isIntact && then === `${kept} d` && (length < whole.length || kept === 'a b c')) right++
      }
      const count = whole.length - before + 1
      const saw = count > 1 ? `${right} of ${count} truncation points` : 'nothing was written'
      return { ok: count > 1 && right === count, saw }
    }),
}

/** A hard link to the old file reveals whether that file is overwritten in place. */
const compactsAtomically: Check<Promise<Verdict>> = {
  promise: 'compaction replaces the file atomically',
  question: 'The process crashes during compaction. What will the next one read?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('io') as typeof solution
      const path = join(folder, 'log')
      const second = join(folder, 'second')
      const log = new DiskLog(path)
      for (let i = 0; i < 9; i++) await log.append([Buffer.from(`${i}`)])
      await log.trim(8)
      const old = readFileSync(path)
      linkSync(path, second)
      const next = new DiskLog(path)
      const isShorter = readFileSync(path).length < old.length && next.next === 9
      const isIntact = readFileSync(second).equals(old)
      const saw = isIntact ? 'the old file stayed intact' : 'the old file was overwritten'
      return {
        ok: isIntact && isShorter,
        saw: isShorter ? saw : 'the trimmed records are still there',
      }
    }),
}

/** The process crashed after it wrote the temporary file, and before the rename. */
const ignoresLeftover: Check<Promise<Verdict>> = {
  promise: 'a temporary file left by a crash does no harm',
  question: '`addLines` appends. What may the temporary file already contain?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('io') as typeof solution
      const path = join(folder, 'log')
      await new DiskLog(path).append([Buffer.from('a')])
      writeFileSync(`${path}.new`, readFileSync(path))
      await new DiskLog(path).close()
      const { next } = new DiskLog(path)
      return { ok: next === 1, saw: `1 record was appended, ${next} found` }
    }),
}

/** Returns a loopback address whose port is currently free. */
async function freeAddress(): Promise<string> {
  const socket = createSocket('udp4')
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve))
  const { port } = socket.address()
  await new Promise<void>((resolve) => socket.close(resolve))
  return `127.0.0.1:${port}`
}

const deliversMessages: Check<Promise<Verdict>> = {
  promise: 'messages arrive intact, from the address on which the sender listens',
  question: 'A node is identified by its listening address. Which socket does it send from?',
  shipped: false,
  run: async ({ file }) => {
    const { Transport } = file('io') as typeof solution
    const here = await freeAddress()
    const there = await freeAddress()
    const nowhere = await freeAddress()
    const wires: solution.Transport[] = []
    const open = (self: string, heard: (from: string, bytes: Uint8Array) => void): Promise<void> =>
      answerOf(
        new Promise((resolve) => wires.push(new Transport(self, heard, resolve))),
        'a socket that is bound',
      )
    try {
      await open(there, (from, bytes) => wires[0]?.send(from, bytes))
      let arrived: (text: string) => void = () => undefined
      const echo = new Promise<string>((resolve) => (arrived = resolve))
      await open(here, (from, bytes) => arrived(`${from} ${Buffer.from(bytes).toString()}`))
      // Nothing listens there. The sender must treat this as a lost message.
      wires[1]?.send(nowhere, Buffer.from('anybody?'))
      wires[1]?.send(there, Buffer.from('swim ping ключ'))
      const isBack = (await answerOf(echo, 'an echo')) === `${there} swim ping ключ`
      return {
        ok: isBack,
        saw: isBack ? 'the echo arrived' : 'the echo has the wrong content or sender',
      }
    } finally {
      for (const wire of wires) wire.close()
    }
  },
}

/** Derives a key from the seed, so that a failure is reproducible. */
function createKey(random: Random): Uint8Array {
  return Uint8Array.from({ length: 32 }, () => random.int(256))
}

const encrypts: Check = {
  promise: 'a message can be read with the key, and only with it',
  question: 'What does an eavesdropper see? What does `open` return with a different key?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Cipher } = file('io') as typeof solution
    const random = Random.from(seed)
    const key = createKey(random)
    const a = new Cipher(key)
    const b = new Cipher(key)
    const outsider = new Cipher(createKey(random))
    const messages = ['', 'swim ping 17', 'ключ '.repeat(200)].map((text) => Buffer.from(text))
    const sealed = messages.map((message) => a.seal(message))
    const read = sealed.filter((each, i) => messages[i]?.equals(b.open(each) ?? Buffer.from('?')))
    const plain = sealed.filter((each, i) => i > 0 && Buffer.from(each).includes(messages[i] ?? ''))
    const heard = sealed.filter((each) => outsider.open(each) !== undefined)
    const ok = read.length === messages.length && plain.length + heard.length === 0
    const saw = `${read.length} of ${messages.length} read with the key, ${heard.length} with another, ${plain.length} without any`
    return { ok, saw }
  },
}

const authenticates: Check = {
  promise: 'a modified or truncated message is rejected',
  question: 'One bit is flipped, or the message is cut short. Does `open` return undefined?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Cipher } = file('io') as typeof solution
    const random = Random.from(seed)
    const seal = new Cipher(createKey(random))
    const sealed = Buffer.from(seal.seal(Buffer.from('down n3')))
    const flipped = Array.from(sealed, (byte, i) => {
      const copy = Buffer.from(sealed)
      copy[i] = byte ^ (1 << random.int(8))
      return copy
    })
    const cut = Array.from(sealed, (_, length) => sealed.subarray(0, length))
    const all = [...flipped, ...cut]
    const heard = all.filter((each) => seal.open(each) !== undefined)
    const saw = `${heard.length} of ${all.length} were accepted`
    return { ok: heard.length === 0, saw }
  },
}

const usesFreshNonces: Check = {
  promise: 'sealing the same message twice gives different ciphertexts',
  question: 'A nonce must never repeat. Where do yours come from after a restart?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Cipher } = file('io') as typeof solution
    const key = createKey(Random.from(seed))
    const message = Buffer.from('swim ping 17')
    // Each instance stands for a restarted process.
    const seen = Array.from({ length: 100 }, () => {
      const seal = new Cipher(key)
      return [seal.seal(message), seal.seal(message)].map((each) =>
        Buffer.from(each).toString('hex'),
      )
    }).flat()
    const distinct = new Set(seen).size
    return { ok: distinct === seen.length, saw: `${distinct} distinct among ${seen.length}` }
  },
}

/** Imitates nonces from a counter that restarts at zero in each process. */
function withRepeatingNonces(Cipher: typeof solution.Cipher): typeof solution.Cipher {
  const first = new Map<string, Uint8Array>()
  return class extends Cipher {
    private sealed = 0

    override seal(message: Uint8Array): Uint8Array {
      const text = `${this.sealed++} ${Buffer.from(message).toString('hex')}`
      const sealed = first.get(text) ?? super.seal(message)
      first.set(text, sealed)
      return sealed
    }
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 30,
  title: 'Real disks, sockets and encryption',
  file: 'io',
  checks: [
    meetsContract,
    recoversTornWrite,
    compactsAtomically,
    ignoresLeftover,
    deliversMessages,
    encrypts,
    authenticates,
    usesFreshNonces,
  ],
  omission: {
    idea: 'a crash can interrupt any write',
    section: 'A write-ahead log on disk',
    bug: 'a new line is appended after a torn one',
    breaks: 'a torn append',
    plant: (file) => ({
      ...file,
      DiskLog: class extends file.DiskLog {
        constructor(path: string) {
          const text = existsSync(path) ? readFileSync(path) : Buffer.of()
          super(path)
          if (text.length > 0) writeFileSync(path, text)
        }
      },
    }),
  },
  planted: [
    {
      bug: 'an append stays in memory',
      violates: 'Durability',
      breaks: 'the WAL meets',
      plant: (file) => ({
        ...file,
        DiskLog: class extends file.DiskLog {
          override append(records: readonly Uint8Array[]): Promise<number> {
            return Log.prototype.append.call(this, records)
          }
        },
      }),
    },
    {
      bug: 'each record of an append is a line of its own',
      violates: 'Atomicity',
      breaks: 'a torn append',
      plant: (file) => ({
        ...file,
        DiskLog: class extends file.DiskLog {
          override async append(records: readonly Uint8Array[]): Promise<number> {
            const { next } = this
            for (const record of records) await super.append([record])
            return next
          }
        },
      }),
    },
    {
      bug: 'a message with a wrong tag is delivered',
      violates: 'Authenticity',
      breaks: 'a modified or truncated',
      plant: (file) => ({
        ...file,
        Cipher: class extends file.Cipher {
          override open(sealed: Uint8Array): Uint8Array {
            return super.open(sealed) ?? sealed
          }
        },
      }),
    },
    {
      bug: 'the log is overwritten in place',
      breaks: 'compaction replaces',
      plant: (file) => ({
        ...file,
        DiskLog: class extends file.DiskLog {
          constructor(path: string) {
            const old = `${path}.old`
            if (existsSync(path)) linkSync(path, old)
            super(path)
            if (!existsSync(old)) return
            writeFileSync(old, readFileSync(path))
            renameSync(old, path)
          }
        },
      }),
    },
    {
      bug: 'a leftover temporary file is appended to',
      breaks: 'a temporary file',
      plant: (file) => ({
        ...file,
        DiskLog: class extends file.DiskLog {
          constructor(path: string) {
            const left = existsSync(`${path}.new`) ? readFileSync(`${path}.new`, 'utf8') : ''
            super(path)
            writeFileSync(path, left + readFileSync(path, 'utf8'))
          }
        },
      }),
    },
    {
      bug: 'messages are sent from a socket other than the listening one',
      breaks: 'messages arrive intact',
      plant: (file) => ({
        ...file,
        Transport: class extends file.Transport {
          override send(to: string, bytes: Uint8Array): void {
            const [host, port] = to.split(':')
            const socket = createSocket('udp4')
            socket.send(bytes, Number(port), host, () => socket.close())
          }
        },
      }),
    },
    {
      bug: 'nonces repeat after a restart',
      breaks: 'sealing the same',
      plant: (file) => ({ ...file, Cipher: withRepeatingNonces(file.Cipher) }),
    },
  ],
})
