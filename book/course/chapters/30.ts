/** Out of the simulator: the disk and the socket under the reader's node. */
import { existsSync, linkSync, mkdtempSync, readFileSync } from 'node:fs'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { createSocket } from 'node:dgram'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Random } from '../../../src/base/random.js'
import type { ContractFixture } from '../../../src/features/kv/core/contract/case.js'
import type * as solution from '../solution/outside.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import { keepsContract } from '../contract.js'
import type { Wal } from '../given/log.js'
import { answerOf } from '../waiting.js'

/** A folder that is gone afterwards. */
async function inFolder(judge: (folder: string) => Promise<Verdict>): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'mine-disk-'))
  try {
    return await judge(folder)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const remembers: Check<Promise<Verdict>> = {
  promise: 'the log keeps the contract of chapter 13 over new starts too',
  question: 'Read the name of the case: what has the next process lost?',
  shipped: false,
  run: ({ file }, seed) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('outside') as typeof solution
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

/** How many bytes of a call reach the disk: none, some, all. */
const torn: Check<Promise<Verdict>> = {
  promise:
    'a process ends in the midst of a write, and all of it is there or nothing, and the log goes on',
  question: 'The last line has no end. What becomes of it, and of the next line that is written?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('outside') as typeof solution
      const [path, copy] = [join(folder, 'log'), join(folder, 'copy')]
      const recordsOf = async (log: Wal): Promise<string> => {
        const found: string[] = []
        for await (const { record } of log.read(0)) found.push(Buffer.from(record).toString())
        return found.join(' ')
      }
      const log = new DiskLog(path)
      await log.append([Buffer.from('a')])
      const before = readFileSync(path).length
      await log.append([Buffer.from('b'), Buffer.from('c')])
      const whole = readFileSync(path)
      let right = 0
      for (let length = before; length <= whole.length; length++) {
        writeFileSync(copy, whole.subarray(0, length))
        const next = new DiskLog(copy)
        const kept = await recordsOf(next)
        await next.append([Buffer.from('d')])
        const then = await recordsOf(new DiskLog(copy))
        const isWhole = kept === 'a' || kept === 'a b c'
        if (isWhole && then === `${kept} d` && (length < whole.length || kept === 'a b c')) right++
      }
      const count = whole.length - before + 1
      const saw = count > 1 ? `${right} of ${count} places` : 'nothing was written'
      return { ok: count > 1 && right === count, saw }
    }),
}

/** A second name for the old file shows what becomes of it: it changes if it is written over. */
const neverHalf: Check<Promise<Verdict>> = {
  promise: 'when the log is written anew, the old file stays whole until the new one is',
  question: 'The process ends while it tidies up. What will the next one read?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('outside') as typeof solution
      const [path, second] = [join(folder, 'log'), join(folder, 'second')]
      const log = new DiskLog(path)
      for (let i = 0; i < 9; i++) await log.append([Buffer.from(`${i}`)])
      await log.trim(8)
      const old = readFileSync(path)
      linkSync(path, second)
      const next = new DiskLog(path)
      const isShorter = readFileSync(path).length < old.length && next.next === 9
      const isWhole = readFileSync(second).equals(old)
      const saw = isWhole ? 'the old file stayed whole' : 'the old file was written over'
      return { ok: isWhole && isShorter, saw: isShorter ? saw : 'what was trimmed is still there' }
    }),
}

/** The process ended when the new file was written, and had not yet given it the name. */
const leftOver: Check<Promise<Verdict>> = {
  promise: 'a new file that an earlier start has left behind does no harm',
  question: '`addLines` adds. What is in the file before you begin?',
  shipped: false,
  run: ({ file }) =>
    inFolder(async (folder) => {
      const { DiskLog } = file('outside') as typeof solution
      const path = join(folder, 'log')
      await new DiskLog(path).append([Buffer.from('a')])
      writeFileSync(`${path}.new`, readFileSync(path))
      await new DiskLog(path).close()
      const { next } = new DiskLog(path)
      return { ok: next === 1, saw: `1 record was appended, ${next} found` }
    }),
}

/** A port of this machine that nobody uses now. */
async function freeAddress(): Promise<string> {
  const socket = createSocket('udp4')
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve))
  const { port } = socket.address()
  await new Promise<void>((resolve) => socket.close(resolve))
  return `127.0.0.1:${port}`
}

const carries: Check<Promise<Verdict>> = {
  promise: 'messages arrive whole, from the address that an answer reaches',
  question: 'A node is known by the address that it listens at. By which one does it send?',
  shipped: false,
  run: async ({ file }) => {
    const { Wire } = file('outside') as typeof solution
    const [here, there, nowhere] = [await freeAddress(), await freeAddress(), await freeAddress()]
    const wires: solution.Wire[] = []
    const open = (self: string, heard: (from: string, bytes: Uint8Array) => void): Promise<void> =>
      answerOf(
        new Promise((resolve) => wires.push(new Wire(self, heard, resolve))),
        'a socket that is bound',
      )
    try {
      await open(there, (from, bytes) => wires[0]?.send(from, bytes))
      let arrived: (text: string) => void = () => undefined
      const echo = new Promise<string>((resolve) => (arrived = resolve))
      await open(here, (from, bytes) => arrived(`${from} ${Buffer.from(bytes).toString()}`))
      // Nobody is there: to a node this is a lost message like any other.
      wires[1]?.send(nowhere, Buffer.from('anybody?'))
      wires[1]?.send(there, Buffer.from('swim ping ключ'))
      const isBack = (await answerOf(echo, 'an echo')) === `${there} swim ping ключ`
      return { ok: isBack, saw: isBack ? 'there and back' : 'another text, or another address' }
    } finally {
      for (const wire of wires) wire.close()
    }
  },
}

/** 32 bytes that follow from the seed: a failure comes back. */
function keyOf(random: Random): Uint8Array {
  return Uint8Array.from({ length: 32 }, () => random.int(256))
}

const hides: Check = {
  promise: 'who knows the key reads a message, and nobody else does',
  question:
    'What does a stranger see who reads the network? What does he hear who has another key?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Seal } = file('outside') as typeof solution
    const random = Random.from(seed)
    const key = keyOf(random)
    const [a, b, stranger] = [new Seal(key), new Seal(key), new Seal(keyOf(random))]
    const messages = ['', 'swim ping 17', 'ключ '.repeat(200)].map((text) => Buffer.from(text))
    const sealed = messages.map((message) => a.seal(message))
    const read = sealed.filter((each, i) => messages[i]?.equals(b.open(each) ?? Buffer.from('?')))
    const plain = sealed.filter((each, i) => i > 0 && Buffer.from(each).includes(messages[i] ?? ''))
    const heard = sealed.filter((each) => stranger.open(each) !== undefined)
    const ok = read.length === messages.length && plain.length + heard.length === 0
    const saw = `${read.length} of ${messages.length} read with the key, ${heard.length} with another, ${plain.length} without any`
    return { ok, saw }
  },
}

const proves: Check = {
  promise: 'a message that was changed on its way is not heard',
  question: 'Somebody turns one bit, or sends what was never sealed. Does `open` say undefined?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Seal } = file('outside') as typeof solution
    const random = Random.from(seed)
    const seal = new Seal(keyOf(random))
    const sealed = Buffer.from(seal.seal(Buffer.from('down n3')))
    const turned = Array.from(sealed, (byte, i) => {
      const copy = Buffer.from(sealed)
      copy[i] = byte ^ (1 << random.int(8))
      return copy
    })
    const cut = Array.from(sealed, (_, length) => sealed.subarray(0, length))
    const all = [...turned, ...cut]
    const heard = all.filter((each) => seal.open(each) !== undefined)
    const saw = `${heard.length} of ${all.length} changed messages were heard`
    return { ok: heard.length === 0, saw }
  },
}

const varies: Check = {
  promise: 'the same message never looks the same twice',
  question: 'A nonce is used once. Where do yours come from, also after a new start?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Seal } = file('outside') as typeof solution
    const key = keyOf(Random.from(seed))
    const message = Buffer.from('swim ping 17')
    // Each process begins anew.
    const seen = Array.from({ length: 100 }, () => {
      const seal = new Seal(key)
      return [seal.seal(message), seal.seal(message)].map((each) =>
        Buffer.from(each).toString('hex'),
      )
    }).flat()
    const looks = new Set(seen).size
    return { ok: looks === seen.length, saw: `${looks} looks of ${seen.length} equal messages` }
  },
}

/** What it seals first is always sealed in the same way. */
function sameAtFirst(Seal: typeof solution.Seal): typeof solution.Seal {
  const first = new Map<string, Uint8Array>()
  return class extends Seal {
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
  file: 'outside',
  checks: [remembers, torn, neverHalf, leftOver, carries, hides, proves, varies],
  planted: [
    {
      bug: 'the next line is written behind half a line',
      breaks: 'a process ends in the midst',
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
    {
      bug: 'the log is written over in place',
      breaks: 'when the log is written anew',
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
      bug: 'the new file is written behind what an earlier start has left of it',
      breaks: 'a new file that an earlier',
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
      bug: 'messages leave by another socket than the one that listens',
      breaks: 'messages arrive whole',
      isSlow: true,
      plant: (file) => ({
        ...file,
        Wire: class extends file.Wire {
          override send(to: string, bytes: Uint8Array): void {
            const [host, port] = to.split(':')
            const socket = createSocket('udp4')
            socket.send(bytes, Number(port), host, () => socket.close())
          }
        },
      }),
    },
    {
      bug: 'nonces that begin anew with each process',
      breaks: 'the same message',
      plant: (file) => ({ ...file, Seal: sameAtFirst(file.Seal) }),
    },
  ],
})
