/** The network of a `DataCluster`. It delays, loses and logs calls. Addresses are node names. */
import { assertDefined } from '../../../../../src/base/assert.ts'
import { errorMessage } from '../../../../../src/base/text/error-details.ts'
import type { Millis } from '../../../../../src/base/machine.ts'
import { RpcError, type Rpc, type Service } from '../../../../../src/base/rpc.ts'
import { withTimeout, type ServiceClock } from '../../../../../src/base/timers.ts'
import type { VirtualTime } from '../../../../harness/virtual-time.ts'
import type { Conditions } from './conditions.ts'

interface LoggedCall {
  readonly from: string
  readonly to: string
  readonly method: string
  /** Whether the call crosses between datacenters. */
  readonly isRemote: boolean
  /** The payload of the request, and of the response so far. */
  bytes: number
}

type LinkTest = (from: string, to: string) => boolean

export class Network {
  readonly calls: LoggedCall[] = []
  /** Returns the delay of a message. `request` is its body, unless it is a response. */
  getDelay = (from: string, to: string, _request?: Uint8Array): Millis =>
    this.conditions.getDelay(this.isRemote(from, to))
  /** Additional time that a node takes to respond to another node. */
  getExtraDelay: (name: string) => Millis = () => 0
  /** Whether a message is lost. Its sender learns of that only through a timeout. */
  drops: LinkTest = () => false
  /** Whether a connection is refused. */
  refuses: LinkTest = () => false
  /** Whether the connection breaks after a call of this method has been served. */
  losesReply: (method: string) => boolean = () => false
  readonly isRemote: LinkTest
  private readonly time: VirtualTime
  private readonly conditions: Conditions
  private readonly servers = new Map<string, Service>()

  constructor(time: VirtualTime, conditions: Conditions, isRemote: LinkTest) {
    this.time = time
    this.conditions = conditions
    this.isRemote = isRemote
  }

  get totalBytes(): number {
    return this.calls.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The bytes that have crossed between datacenters. */
  get linkBytes(): number {
    return this.calls.reduce((sum, { isRemote, bytes }) => sum + (isRemote ? bytes : 0), 0)
  }

  /** Creates the transport of a process, which receives no response once it has stopped running. */
  createRpc(from: string, clock: ServiceClock, isRunning: () => boolean): Rpc {
    const log = (to: string, method: string, { length }: Uint8Array): LoggedCall => {
      const call = { from, to, method, isRemote: this.isRemote(from, to), bytes: length }
      this.calls.push(call)
      return call
    }
    return {
      serve: (service) => this.servers.set(from, service),
      close: () => Promise.resolve(),
      open: (to, method, body) => this.stream(log(to, method, body), body),
      ask: async (to, method, body, { timeout }) => {
        const exchange = this.exchange(log(to, method, body), body)
        const response = await withTimeout(exchange, timeout, clock.after).finally(() =>
          isRunning() ? undefined : waitForever(),
        )
        return response ?? Promise.reject(new RpcError('timeout', 'no response'))
      },
    }
  }

  private async exchange(call: LoggedCall, body: Uint8Array): Promise<Uint8Array> {
    const server = await this.connect(call, body)
    const response = await server.answer(call.method, body, call.from).catch(throwRefusal)
    call.bytes += response.length
    if (this.losesReply(call.method)) throw new RpcError('broken', 'connection lost')
    await this.travel(call.to, call.from)
    return response
  }

  /** A stream takes one round trip to open, and no time after that. It has no timeout. */
  private async *stream(call: LoggedCall, body: Uint8Array): ReturnType<Rpc['open']> {
    const server = await this.connect(call, body)
    await this.travel(call.to, call.from)
    try {
      for await (const chunk of server.stream(call.method, body, new Uint8Array(), call.from)) {
        call.bytes += chunk.position.length + chunk.bytes.length
        yield chunk
      }
    } catch (error) {
      throwRefusal(error)
    }
  }

  private async connect({ from, to }: LoggedCall, body: Uint8Array): Promise<Service> {
    await this.travel(from, to, body)
    if (this.refuses(from, to)) throw new RpcError('unreachable', 'connection refused')
    return assertDefined(this.servers.get(to), `the node ${to}`)
  }

  /** A message outlives the process that sent it. */
  private async travel(from: string, to: string, request?: Uint8Array): Promise<void> {
    if (this.drops(from, to)) await waitForever()
    const delay = this.getDelay(from, to, request) + (request ? 0 : this.getExtraDelay(from))
    if (delay > 0) await new Promise<void>((resolve) => void this.time.after(delay, resolve))
    if (this.conditions.breaksConnection()) throw new RpcError('broken', 'connection lost')
  }
}

function waitForever(): Promise<never> {
  return new Promise(() => undefined)
}

/** Reports a handler's error as the agent's transport does. */
function throwRefusal(error: unknown): never {
  throw new RpcError('refused', errorMessage(error), error)
}
