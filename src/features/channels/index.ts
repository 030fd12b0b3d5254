/** Messages between the instances of an application, and the URLs of those instances. */
import { APPLICATION_METADATA_KEY } from '../../base/metadata-keys.ts'
import { warnApplication } from '../../agent/events/application-warning.ts'
import type { Feature, FeatureState, Host } from '../../agent/feature.ts'
import {
  callOverNewConnection,
  openApplicationRpc,
  type ApplicationRpc,
} from './agent/application-rpc.ts'
import { decodeApplicationMetadata } from './agent/channel-codec.ts'
import { ChannelError } from './agent/channel-error.ts'
import { createRelayService, RELAY_SERVICE_PREFIX } from './agent/channel-relay.ts'
import { Channels, type ChannelOptions, type ProgramChannel } from './agent/channels.ts'
import { publishServerUrl } from './agent/server-url.ts'

/** The members of `Agent` through which application instances reach each other. */
export interface ChannelsFacade {
  /**
   * Opens a channel for messages between the application instances that open the same name.
   * Channels work without a ring.
   *
   * @throws {ChannelError}
   */
  channel(name: string, options?: ChannelOptions): ProgramChannel
  /**
   * The HTTP URL of this application, such as http://10.0.0.5:8080. Other instances see it as this
   * node's `url`. The option `server` sets it automatically.
   */
  url: string | undefined
}

interface ChannelsState extends FeatureState {
  readonly facade?: ChannelsFacade
  /** Returns the RPC between application instances. */
  getRpc(): ApplicationRpc
}

export const feature: Feature<ChannelsState> = { open: openChannels }

function openChannels(host: Host): ChannelsState {
  const { node, owners, scope, options } = host
  const rpc = openApplicationRpc(host)
  // An agent without an application can still be the relay between two that have one.
  rpc.serve(RELAY_SERVICE_PREFIX, createRelayService(rpc))
  let channels: Channels | undefined
  scope.defer(() => {
    channels?.close()
    void rpc.close()
  })
  const getChannels = (): Channels =>
    (channels ??= new Channels({
      scope,
      clock: host.clock,
      get hostId() {
        return node.self
      },
      rpc,
      endpoint: (hostId) => owners.findNode(hostId),
      getGeneration: (hostId) => node.identityOf(hostId)?.generation ?? 0,
      findRelays: (to) => node.findRelays(to),
      isDirectlyReachable: (id) => node.isPresent(id) && node.findRelays(id) === undefined,
      getMetadata: (key) => node.getMetadata(key),
      publish: (key, value) => host.publish(key, value),
      subscribe: (listener) => host.subscribe(listener),
      warn: (text) => host.log.say('warn', text),
    }))
  const facade: ChannelsFacade = {
    channel(name, channelOptions) {
      if (host.isStopping) throw new ChannelError('channel.closed', 'This agent is stopping.')
      return getChannels().channel(name, channelOptions)
    },
    get url() {
      return channels?.url
    },
    set url(url) {
      getChannels().url = url
    },
  }
  return {
    facade,
    getRpc: () => rpc,
    peerRpc: {
      serve: (prefix, service) => rpc.serve(prefix, service),
      call: (...request) => callOverNewConnection(host, ...request),
    },
    start() {
      if (options.server !== undefined) publishServerUrl(options.server, host.address, facade)
    },
    async finish() {
      const count = await rpc.finishCalls()
      if (count === 0 || scope.isClosed) return
      const text = `The agent stops without waiting longer for ${count} calls of \`answer\` or \`ask\`.`
      warnApplication(host.log, 'unfinished calls', text)
    },
    getMemberUrl(hostId) {
      const bytes = node.getMemberMetadata(hostId, APPLICATION_METADATA_KEY)
      return bytes && decodeApplicationMetadata(bytes)?.url
    },
  }
}
