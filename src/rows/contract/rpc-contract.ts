/**
 * Contract tests for RPC transports, run on a client and a server: request and response, pull-based
 * streams with backpressure, resumption after a lost connection, and descriptive errors.
 */
import { compareBytes } from '../../base/byte-order.js'
import type { Address } from '../../base/machine.js'
import { CREDIT_BYTES, PIECE_BYTES, RpcError } from '../../base/rpc.js'
import type { Piece, Rpc, RpcTrouble, Service } from '../../base/rpc.js'
import { caseOn, expectSame, expectThat, failureOf, type Case, type Make } from './case.js'

/** A client (`asker`) and a server (`answerer`) that can reach each other. */
export interface RpcPair {
  readonly asker: Rpc
  readonly answerer: Rpc
  /** The server's address. */
  readonly there: Address
  /** An address at which nothing listens. */
  readonly nowhere: Address
  /** Breaks all current connections between the two. New connections succeed. */
  readonly cut: () => void
}

/** Longer than any response in these tests takes on a slow machine. */
const PATIENT = { timeout: 20_000 }
const BRIEF = { timeout: 150 }
const NOTHING = new Uint8Array()

/** Returns the contract tests that every `Rpc` must pass. */
export function rpcContract(make: Make<RpcPair>): readonly Case[] {
  return [
    caseOn(make, 'matches each of many concurrent requests with its response', answersEach),
    caseOn(make, 'carries the largest and the smallest request and response intact', carriesWhole),
    caseOn(make, 'rejects with the error message of the server', refuses),
    caseOn(make, 'reports an unreachable server and a timeout', saysWhy),
    caseOn(make, 'streams chunks in order, concurrently with requests', streams),
    caseOn(make, 'applies backpressure to the producer of a stream', backPressure),
    caseOn(make, 'notifies the producer when the client abandons a stream', leavesEarly),
    caseOn(make, 'fails a stream with the error message of its producer', streamRefused),
    caseOn(make, 'resumes a stream after its last chunk when the connection is lost', resumes),
    caseOn(make, 'reconnects after a lost connection', connectsAgain),
    caseOn(make, 'fails pending calls when it is closed', closes),
  ]
}

async function answersEach({ asker, answerer, there }: RpcPair): Promise<void> {
  answerer.serve(serviceOf({ answer: (method, body) => [...body, method.length] }))
  const numbers = Array.from({ length: 50 }, (_, i) => i)
  const answers = await Promise.all(
    numbers.map((i) => asker.ask(there, 'four', Uint8Array.of(i), PATIENT)),
  )
  const [found, wanted] = [answers.map((answer) => [...answer]), numbers.map((i) => [i, 4])]
  expectSame(found, wanted, 'the responses')
}

async function carriesWhole({ asker, answerer, there }: RpcPair): Promise<void> {
  answerer.serve(serviceOf({ answer: (_, body) => body }))
  for (const size of [0, 1, 65_535, 65_536, PIECE_BYTES]) {
    const body = Uint8Array.from({ length: size }, (_, i) => (i * 31) % 251)
    const answer = await asker.ask(there, 'echo', body.slice(), PATIENT)
    expectThat(answer.length === size, `a response of ${size} bytes`)
    expectThat(compareBytes(answer, body) === 0, 'the same bytes')
  }
}

async function refuses({ asker, answerer, there }: RpcPair): Promise<void> {
  const early = await troubleOf(asker.ask(there, 'any', NOTHING, PATIENT), 'refused')
  expectThat(early.message !== '', 'an error message before a service is registered')
  answerer.serve(
    serviceOf({
      answer: () => {
        throw new Error('there is no such thing')
      },
    }),
  )
  const late = await troubleOf(asker.ask(there, 'any', NOTHING, PATIENT), 'refused')
  expectThat(late.message.includes('there is no such thing'), 'the error message of the server')
}

async function saysWhy({ asker, answerer, there, nowhere }: RpcPair): Promise<void> {
  await troubleOf(asker.ask(nowhere, 'any', NOTHING, PATIENT), 'unreachable')
  answerer.serve({ ...serviceOf({}), answer: () => new Promise(() => undefined) })
  await troubleOf(asker.ask(there, 'any', NOTHING, BRIEF), 'timeout')
  await troubleOf(drawn(asker.open(nowhere, 'any', NOTHING, BRIEF)), 'unreachable', 'timeout')
}

async function streams({ asker, answerer, there }: RpcPair): Promise<void> {
  answerer.serve(serviceOf({ answer: (_, body) => body, pieces: counted(200, 1000) }))
  const [pieces, other, answer] = await Promise.all([
    drawn(asker.open(there, 'count', NOTHING, PATIENT)),
    drawn(asker.open(there, 'count', NOTHING, PATIENT)),
    asker.ask(there, 'echo', Uint8Array.of(7), PATIENT),
  ])
  const wanted = Array.from({ length: 200 }, (_, i) => i)
  expectSame(pieces, wanted, 'the chunks')
  expectSame(other, wanted, 'the chunks of a second stream')
  expectSame([...answer], [7], 'a response during the stream')
}

async function backPressure({ asker, answerer, there }: RpcPair): Promise<void> {
  const size = CREDIT_BYTES / 16
  let made = 0
  answerer.serve(serviceOf({ pieces: counted(200, size, () => made++) }))
  let drawnSoFar = 0
  for await (const { bytes } of asker.open(there, 'count', NOTHING, PATIENT)) {
    expectThat(bytes.length === size, 'an intact chunk')
    drawnSoFar++
    // A round trip gives the producer time to run as far ahead as it is allowed to.
    await asker.ask(there, 'echo', NOTHING, PATIENT)
    const ahead = made - drawnSoFar
    expectThat(ahead <= 18, `at most 18 chunks ahead of the client, but found ${ahead}`)
  }
  expectSame([drawnSoFar, made], [200, 200], 'the numbers of chunks consumed and produced')
}

async function leavesEarly({ asker, answerer, there }: RpcPair): Promise<void> {
  let left: () => void = () => undefined
  const told = new Promise<boolean>((resolve) => (left = () => resolve(true)))
  const pieces = counted(1e9, 1000, undefined, () => left())
  answerer.serve({ ...serviceOf({ pieces }), answer: () => new Promise(() => undefined) })
  for await (const piece of asker.open(there, 'count', NOTHING, PATIENT)) {
    if (numberIn(piece) === 3) break
  }
  // The contract has no timer of its own, so a request that never gets a response serves as the
  // timeout.
  const late = asker.ask(there, 'hang', NOTHING, PATIENT).catch(() => undefined)
  expectThat((await Promise.race([told, late])) === true, 'the producer to be notified')
}

async function streamRefused({ asker, answerer, there }: RpcPair): Promise<void> {
  answerer.serve(
    serviceOf({
      pieces: async function* (from) {
        yield* counted(3, 10)(from)
        throw new Error('the rest is lost')
      },
    }),
  )
  const seen: number[] = []
  const attempt = async (): Promise<void> => {
    for await (const piece of asker.open(there, 'count', NOTHING, PATIENT))
      seen.push(numberIn(piece))
  }
  const error = await troubleOf(attempt(), 'refused')
  expectThat(error.message.includes('the rest is lost'), 'the error message of the producer')
  expectSame(seen, [0, 1, 2], 'the chunks before the error')
}

async function resumes({ asker, answerer, there, cut }: RpcPair): Promise<void> {
  const froms: number[] = []
  // The stream must exceed what the server and the socket buffers (10 MB on Linux) can hold, so
  // that each break loses data.
  const count = 300
  const pieces = counted(count, 50_000)
  answerer.serve(
    serviceOf({
      pieces: (from) => {
        froms.push(from)
        return pieces(from)
      },
    }),
  )
  const seen: number[] = []
  for await (const piece of asker.open(there, 'count', NOTHING, PATIENT)) {
    seen.push(numberIn(piece))
    if (seen.length === 1 || seen.length === 20 || seen.length === 100) cut()
  }
  const wanted = Array.from({ length: count }, (_, i) => i)
  expectSame(seen, wanted, 'the chunks across three lost connections')
  expectThat(froms.length >= 3, 'the stream to be reopened')
}

async function connectsAgain({ asker, answerer, there, cut }: RpcPair): Promise<void> {
  answerer.serve({
    ...serviceOf({}),
    answer: (method, body) =>
      method === 'hang' ? new Promise(() => undefined) : Promise.resolve(body),
  })
  const hanging = troubleOf(asker.ask(there, 'hang', NOTHING, PATIENT), 'broken')
  await asker.ask(there, 'echo', NOTHING, PATIENT)
  cut()
  await hanging
  const answer = await asker.ask(there, 'echo', Uint8Array.of(1), PATIENT)
  expectSame([...answer], [1], 'the response after a lost connection')
}

async function closes({ asker, answerer, there }: RpcPair): Promise<void> {
  answerer.serve({ ...serviceOf({ pieces: counted(5, 10) }), answer: () => new Promise(() => 0) })
  const hanging = troubleOf(asker.ask(there, 'any', NOTHING, PATIENT), 'closed')
  await asker.close()
  await hanging
  await troubleOf(asker.ask(there, 'any', NOTHING, PATIENT), 'closed')
  await troubleOf(drawn(asker.open(there, 'count', NOTHING, PATIENT)), 'closed')
}

async function troubleOf(
  promise: Promise<unknown>,
  ...wanted: readonly RpcTrouble[]
): Promise<RpcError> {
  const error = await failureOf(promise, 'a call')
  expectThat(error instanceof RpcError, `an RpcError, but found ${String(error)}`)
  const said = `${error.trouble} (${error.message})`
  expectThat(wanted.includes(error.trouble), `${wanted.join(' or ')}, but found ${said}`)
  return error
}

interface Answers {
  readonly answer?: (method: string, body: Uint8Array) => ArrayLike<number>
  readonly pieces?: (from: number) => AsyncIterable<Piece>
}

function serviceOf({ answer, pieces }: Answers): Service {
  return {
    answer: async (method, body) =>
      Uint8Array.from(await Promise.resolve(answer?.(method, body) ?? [])),
    stream: (_method, _body, from) => {
      const start = from.length === 0 ? 0 : numberOf(from)
      return pieces?.(start) ?? counted(0, 0)(0)
    },
  }
}

/** Returns a producer of chunks that contain their own number, starting at a given number. */
function counted(
  end: number,
  size: number,
  onMade?: () => void,
  onLeft?: () => void,
): (from: number) => AsyncGenerator<Piece> {
  return async function* (from) {
    try {
      for (let number = from; number < end; number++) {
        onMade?.()
        const bytes = new Uint8Array(size)
        bytes.set(bytesOf(number))
        yield await Promise.resolve({ position: bytesOf(number + 1), bytes })
      }
    } finally {
      onLeft?.()
    }
  }
}

async function drawn(pieces: AsyncIterable<Piece>): Promise<number[]> {
  const numbers: number[] = []
  for await (const piece of pieces) numbers.push(numberIn(piece))
  return numbers
}

function numberIn({ bytes }: Piece): number {
  return numberOf(bytes.subarray(0, 4))
}

function bytesOf(number: number): Uint8Array {
  return Uint8Array.of(number >>> 24, number >>> 16, number >>> 8, number)
}

function numberOf(bytes: Uint8Array): number {
  return bytes.reduce((sum, byte) => sum * 256 + byte, 0)
}
