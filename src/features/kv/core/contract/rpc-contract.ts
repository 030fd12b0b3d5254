/**
 * Contract tests for RPC transports, run on a client and a server: request and response, pull-based
 * streams with backpressure, resumption after a lost connection, and descriptive errors.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { readUint32 } from '../../../../base/wire/bytes.ts'
import type { Address } from '../../../../base/machine.ts'
import { STREAM_WINDOW_BYTES, MAX_RPC_PAYLOAD_BYTES, RpcError } from '../../../../base/rpc.ts'
import type { StreamChunk, Rpc, RpcErrorKind, Service } from '../../../../base/rpc.ts'
import {
  defineCases,
  expectSame,
  expectThat,
  expectRejection,
  type ContractCase,
  type ContractFixture,
  type ContractFixtureFactory,
} from './case.ts'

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
const LONG_TIMEOUT = { timeout: 20_000 }
const SHORT_TIMEOUT = { timeout: 150 }
const EMPTY = new Uint8Array()

/** Returns the contract tests that every `Rpc` must pass. */
export function rpcContract(
  createFixture: ContractFixtureFactory<RpcPair>,
): readonly ContractCase[] {
  const createPeers = async (): Promise<ContractFixture<Peers>> => {
    const fixture = await createFixture()
    return { subject: toPeers(fixture.subject), end: () => fixture.end() }
  }
  return defineCases(createPeers, {
    'matches each of many concurrent requests with its response': testConcurrentRequests,
    'carries the largest and the smallest request and response intact': testMessageSizes,
    'rejects with the error message of the server': testServerError,
    'reports an unreachable server and a timeout': testUnreachableAndTimeout,
    'streams chunks in order, concurrently with requests': testConcurrentStreams,
    'applies backpressure to the producer of a stream': testBackpressure,
    'notifies the producer when the client abandons a stream': testAbandonedStream,
    'fails a stream with the error message of its producer': testProducerError,
    'resumes a stream after its last chunk when the connection is lost': testStreamResumption,
    'reconnects after a lost connection': testReconnect,
    'fails pending calls when it is closed': testClose,
  })
}

/** Binds the client's calls to the server's address and to the long timeout. */
function toPeers({ asker: client, answerer: server, there, nowhere, cut }: RpcPair) {
  const ask = (
    method: string,
    body: Uint8Array = EMPTY,
    options = LONG_TIMEOUT,
  ): Promise<Uint8Array> => client.ask(there, method, body, options)
  const open = (): AsyncIterable<StreamChunk> => client.open(there, 'count', EMPTY, LONG_TIMEOUT)
  return { client, server, nowhere, cut, ask, open }
}
type Peers = ReturnType<typeof toPeers>

async function testConcurrentRequests({ server, ask }: Peers): Promise<void> {
  server.serve(createFakeService({ answer: (method, body) => [...body, method.length] }))
  const numbers = Array.from({ length: 50 }, (_, i) => i)
  const responses = await Promise.all(numbers.map((i) => ask('four', Uint8Array.of(i))))
  const found = responses.map((response) => [...response])
  const expected = numbers.map((i) => [i, 4])
  expectSame(found, expected, 'the responses')
}

async function testMessageSizes({ server, ask }: Peers): Promise<void> {
  server.serve(createFakeService({ answer: (_, body) => body }))
  for (const size of [0, 1, 65_535, 65_536, MAX_RPC_PAYLOAD_BYTES]) {
    const body = Uint8Array.from({ length: size }, (_, i) => (i * 31) % 251)
    const response = await ask('echo', body.slice())
    expectThat(response.length === size, `a response of ${size} bytes`)
    expectThat(compareBytes(response, body) === 0, 'the same bytes')
  }
}

async function testServerError({ server, ask }: Peers): Promise<void> {
  const early = await expectRpcError(ask('any'), 'refused')
  expectThat(early.message !== '', 'an error message before a service is registered')
  server.serve(
    createFakeService({
      answer: () => {
        throw new Error('there is no such thing')
      },
    }),
  )
  const late = await expectRpcError(ask('any'), 'refused')
  expectThat(late.message.includes('there is no such thing'), 'the error message of the server')
}

async function testUnreachableAndTimeout({ client, server, nowhere, ask }: Peers): Promise<void> {
  await expectRpcError(client.ask(nowhere, 'any', EMPTY, LONG_TIMEOUT), 'unreachable')
  server.serve({ ...createFakeService({}), answer: () => new Promise(() => undefined) })
  await expectRpcError(ask('any', EMPTY, SHORT_TIMEOUT), 'timeout')
  await expectRpcError(
    collectChunkNumbers(client.open(nowhere, 'any', EMPTY, SHORT_TIMEOUT)),
    'unreachable',
    'timeout',
  )
}

async function testConcurrentStreams({ server, ask, open }: Peers): Promise<void> {
  server.serve(
    createFakeService({ answer: (_, body) => body, chunks: createNumberedChunks(200, 1000) }),
  )
  const [chunks, other, response] = await Promise.all([
    collectChunkNumbers(open()),
    collectChunkNumbers(open()),
    ask('echo', Uint8Array.of(7)),
  ])
  const expected = Array.from({ length: 200 }, (_, i) => i)
  expectSame(chunks, expected, 'the chunks')
  expectSame(other, expected, 'the chunks of a second stream')
  expectSame([...response], [7], 'a response during the stream')
}

async function testBackpressure({ server, ask, open }: Peers): Promise<void> {
  const size = STREAM_WINDOW_BYTES / 16
  let produced = 0
  server.serve(createFakeService({ chunks: createNumberedChunks(200, size, () => produced++) }))
  let consumed = 0
  for await (const { bytes } of open()) {
    expectThat(bytes.length === size, 'an intact chunk')
    consumed++
    // A round trip gives the producer time to run as far ahead as it is allowed to.
    await ask('echo')
    const ahead = produced - consumed
    expectThat(ahead <= 18, `at most 18 chunks ahead of the client, but found ${ahead}`)
  }
  expectSame([consumed, produced], [200, 200], 'the numbers of chunks consumed and produced')
}

async function testAbandonedStream({ server, ask, open }: Peers): Promise<void> {
  let onAbandoned: () => void = () => undefined
  const notified = new Promise<boolean>((resolve) => (onAbandoned = () => resolve(true)))
  const chunks = createNumberedChunks(1e9, 1000, undefined, () => onAbandoned())
  server.serve({ ...createFakeService({ chunks }), answer: () => new Promise(() => undefined) })
  for await (const chunk of open()) {
    if (readChunkNumber(chunk) === 3) break
  }
  // The contract has no timer of its own, so a request that never gets a response serves as the
  // timeout.
  const late = ask('hang').catch(() => undefined)
  expectThat((await Promise.race([notified, late])) === true, 'the producer to be notified')
}

async function testProducerError({ server, open }: Peers): Promise<void> {
  server.serve(
    createFakeService({
      chunks: async function* (from) {
        yield* createNumberedChunks(3, 10)(from)
        throw new Error('the rest is lost')
      },
    }),
  )
  const seen: number[] = []
  const attempt = async (): Promise<void> => {
    for await (const chunk of open()) seen.push(readChunkNumber(chunk))
  }
  const error = await expectRpcError(attempt(), 'refused')
  expectThat(error.message.includes('the rest is lost'), 'the error message of the producer')
  expectSame(seen, [0, 1, 2], 'the chunks before the error')
}

async function testStreamResumption({ server, open, cut }: Peers): Promise<void> {
  const startPositions: number[] = []
  // The stream must exceed what the server and the socket buffers (10 MB on Linux) can hold, so
  // that each break loses data.
  const count = 300
  const chunks = createNumberedChunks(count, 50_000)
  server.serve(
    createFakeService({
      chunks: (from) => {
        startPositions.push(from)
        return chunks(from)
      },
    }),
  )
  const seen: number[] = []
  for await (const chunk of open()) {
    seen.push(readChunkNumber(chunk))
    if (seen.length === 1 || seen.length === 20 || seen.length === 100) cut()
  }
  const expected = Array.from({ length: count }, (_, i) => i)
  expectSame(seen, expected, 'the chunks across three lost connections')
  expectThat(startPositions.length >= 3, 'the stream to be reopened')
}

async function testReconnect({ server, ask, cut }: Peers): Promise<void> {
  server.serve({
    ...createFakeService({}),
    answer: (method, body) =>
      method === 'hang' ? new Promise(() => undefined) : Promise.resolve(body),
  })
  const hanging = expectRpcError(ask('hang'), 'broken')
  await ask('echo')
  cut()
  await hanging
  const response = await ask('echo', Uint8Array.of(1))
  expectSame([...response], [1], 'the response after a lost connection')
}

async function testClose({ client, server, ask, open }: Peers): Promise<void> {
  server.serve({
    ...createFakeService({ chunks: createNumberedChunks(5, 10) }),
    answer: () => new Promise(() => 0),
  })
  const hanging = expectRpcError(ask('any'), 'closed')
  await client.close()
  await hanging
  await expectRpcError(ask('any'), 'closed')
  await expectRpcError(collectChunkNumbers(open()), 'closed')
}

async function expectRpcError(
  promise: Promise<unknown>,
  ...expected: readonly RpcErrorKind[]
): Promise<RpcError> {
  const error = await expectRejection(promise, 'a call')
  expectThat(error instanceof RpcError, `an RpcError, but found ${String(error)}`)
  const actual = `${error.kind} (${error.message})`
  expectThat(expected.includes(error.kind), `${expected.join(' or ')}, but found ${actual}`)
  return error
}

interface FakeHandlers {
  readonly answer?: (method: string, body: Uint8Array) => ArrayLike<number>
  readonly chunks?: (from: number) => AsyncIterable<StreamChunk>
}

function createFakeService({ answer, chunks = createNumberedChunks(0, 0) }: FakeHandlers): Service {
  return {
    answer: async (method, body) =>
      Uint8Array.from(await Promise.resolve(answer?.(method, body) ?? [])),
    // The empty position at the start of a stream reads as 0.
    stream: (_method, _body, from) => chunks(readUint32(from, 0)),
  }
}

/** Returns a producer of chunks that contain their own number, starting at a given number. */
function createNumberedChunks(
  end: number,
  size: number,
  onProduced?: () => void,
  onEnd?: () => void,
): (from: number) => AsyncGenerator<StreamChunk> {
  return async function* (from) {
    try {
      for (let number = from; number < end; number++) {
        onProduced?.()
        const bytes = new Uint8Array(size)
        bytes.set(encodeUint32(number))
        yield await Promise.resolve({ position: encodeUint32(number + 1), bytes })
      }
    } finally {
      onEnd?.()
    }
  }
}

async function collectChunkNumbers(chunks: AsyncIterable<StreamChunk>): Promise<number[]> {
  const numbers: number[] = []
  for await (const chunk of chunks) numbers.push(readChunkNumber(chunk))
  return numbers
}

function readChunkNumber({ bytes }: StreamChunk): number {
  return readUint32(bytes, 0)
}

function encodeUint32(number: number): Uint8Array {
  return Uint8Array.of(number >>> 24, number >>> 16, number >>> 8, number)
}
