/**
 * Rolls out a change one rack at a time. Kubernetes updates the pods of a StatefulSet one by one
 * and stops at an unready pod, but it starts on all StatefulSets at once. So each StatefulSet is
 * paused through its `partition` before the upgrade, and released once the previous ones are ready.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

/**
 * @typedef {object} Rack
 * @property {string} name the name of the rack's StatefulSet
 * @property {number} wanted the desired number of pods
 * @property {number} ready the number of ready pods
 * @property {boolean} isNew whether all existing pods are up to date
 * @property {boolean} isSeen whether the controller has observed the latest spec
 * @property {number} partition pods with a lower ordinal are not updated
 * @property {number} revision the revision of the Helm release that last applied the StatefulSet
 *
 * @typedef {object} Racks
 * @property {() => Promise<Rack[]>} read lists the racks that exist
 * @property {(name: string, partition: number) => Promise<unknown>} set
 *
 * @typedef {'running' | 'complete' | 'failed' | 'absent'} JobState
 */

/**
 * How long to wait (about a minute) for a rack that already had unready pods before the upgrade.
 * Its zone may be lost.
 */
const MAX_DEGRADED_RACK_POLLS = 60

const RETRY_DELAY_MS = 1000

/** The rollout must not be retried, which could release racks that a newer upgrade has paused. */
export class RolloutEnded extends Error {}

const SUPERSEDED = 'Superseded by a newer Helm operation.'

/**
 * Runs `action`, and then pauses the racks whose pods are all ready. If that fails, the racks get
 * their partitions back.
 *
 * A rack with an unready pod is released instead, because the upgrade may be its repair. Pods that
 * the upgrade removes need not be ready: an earlier attempt may have decommissioned them.
 *
 * @param {Racks} racks
 * @param {readonly string[]} pods the names of all pods after the upgrade
 * @param {() => void} action may outlast Helm's timeout, at which this Job loses its Role. It could
 *   then no longer undo a pause
 */
export async function pauseRollout(racks, pods, action) {
  const before = await racks.read()
  action()
  try {
    for (const { name, ready, wanted } of before) {
      const current = Array.from({ length: wanted }, (_, ordinal) => `${name}-${ordinal}`)
      const kept = current.filter((pod) => pods.includes(pod))
      await racks.set(name, ready < kept.length ? 0 : wanted)
    }
  } catch (error) {
    await Promise.allSettled(before.map(({ name, partition }) => racks.set(name, partition)))
    throw error
  }
}

/**
 * @param {Racks} racks
 * @param {object} options
 * @param {number} options.revision the revision of the Helm release to roll out
 * @param {() => Promise<unknown>} options.pause
 * @param {() => boolean} options.hasReserve whether the ring tolerates the loss of any one more node
 * @param {(text: string) => void} [options.say]
 * @throws {RolloutEnded} if a newer Helm operation has taken over
 */
export async function rollOutByRack(racks, { revision, pause, hasReserve, say = console.log }) {
  const read = async () => {
    const all = await racks.read()
    if (all.some((rack) => rack.revision > revision)) throw new RolloutEnded(SUPERSEDED)
    return all
  }
  let first = await read()
  for (; first.some(({ isSeen }) => !isSeen); first = await read()) await pause()
  const degraded = first.filter(({ ready, wanted }) => ready < wanted).map(({ name }) => name)
  /** @type {string[]} */
  const released = []
  const release = async (/** @type {string} */ name) => {
    await racks.set(name, 0)
    released.push(name)
  }
  const waitFor = async (/** @type {readonly string[]} */ names) => {
    for (let pauses = 0; ; pauses++) {
      const now = (await read()).filter(({ name }) => names.includes(name))
      if (now.some(({ partition }) => partition > 0)) throw new RolloutEnded(SUPERSEDED)
      const open = now
        .filter((rack) => !rack.isNew || rack.ready < rack.wanted)
        .map(({ name }) => name)
      if (open.length === 0) return
      const isLost =
        pauses >= MAX_DEGRADED_RACK_POLLS && open.every((name) => degraded.includes(name))
      if (isLost && hasReserve()) {
        say(`Continuing without the unready pods of ${open.join(', ')}: quorum is not at risk.`)
        return
      }
      if (pauses === 0) say(`Waiting until all pods of ${open.join(', ')} are updated and ready.`)
      await pause()
    }
  }

  // Racks without a ready pod are released at once: they have no availability to lose, and their
  // pods may need each other to become ready.
  const outdated = first.filter(({ isNew, ready }) => !isNew && ready > 0)
  const waiting = outdated.filter(({ partition }) => partition > 0)
  for (const rack of first) if (!waiting.includes(rack)) await release(rack.name)
  waiting.sort((a, b) => Number(degraded.includes(b.name)) - Number(degraded.includes(a.name)))
  for (const { name } of waiting) {
    await waitFor(released)
    await release(name)
  }
  await waitFor((waiting.length > 0 ? waiting.slice(-1) : outdated).map(({ name }) => name))
}

/**
 * Waits for a Job that is rolling out the racks, because two rollouts would not take turns.
 *
 * @param {() => Promise<JobState>} readState
 * @param {() => Promise<unknown>} pause
 * @returns {Promise<boolean>} false if the Job was not running, and so has left the racks to the caller
 * @throws {RolloutEnded} if the Job fails or is deleted
 */
export async function awaitRolloutJob(readState, pause) {
  let state = await readState()
  if (state !== 'running') return false
  for (; state === 'running'; state = await readState()) await pause()
  if (state !== 'complete') throw new RolloutEnded(`The rollout Job is ${state}.`)
  return true
}

/**
 * @param {string} name a Job in this pod's namespace
 * @returns {Promise<JobState>}
 */
export async function readJobState(name) {
  const job = await callApi('GET', 'batch', `jobs/${name}`)
  if (job === undefined) return 'absent'
  /** @type {{ type: string, status: string }[]} */
  const conditions = job.status.conditions ?? []
  const has = (/** @type {string} */ wanted) =>
    conditions.some(({ type, status }) => type === wanted && status === 'True')
  if (has('Complete')) return 'complete'
  return has('Failed') ? 'failed' : 'running'
}

/**
 * Deletes a Job in this pod's namespace, if it exists.
 *
 * @param {string} name
 */
export async function deleteJob(name) {
  await callApi('DELETE', 'batch', `jobs/${name}?propagationPolicy=Background`)
}

/** The API server cannot be reached, is overloaded or has failed, all of which can pass. */
export class ApiUnavailable extends Error {}

/** No response arrived. */
export class ApiUnreachable extends ApiUnavailable {}

/**
 * Repeats each call for as long as the API server is unavailable. A rollout that started over
 * instead would not notice that a newer upgrade has paused the racks. A server that has never
 * responded is not waited for, because a network policy probably blocks it.
 *
 * @template {unknown[]} Args
 * @template Result
 * @param {(...args: Args) => Promise<Result>} call
 * @param {() => Promise<unknown>} pause
 * @param {(text: string) => void} [say]
 * @returns {(...args: Args) => Promise<Result>}
 */
export function withRetries(call, pause, say = console.log) {
  let hasResponded = false
  return async (...args) => {
    for (let failures = 0; ; failures++) {
      try {
        const result = await call(...args)
        hasResponded = true
        return result
      } catch (error) {
        hasResponded ||= !(error instanceof ApiUnreachable)
        if (!(error instanceof ApiUnavailable) || !hasResponded) throw error
        if (failures === 0) say(`Retrying: ${error.message}`)
        await pause()
      }
    }
  }
}

const callApi = withRetries(sendRequest, () => sleep(RETRY_DELAY_MS))

/**
 * Accesses the named StatefulSets in this pod's namespace.
 *
 * @param {readonly string[]} names
 * @returns {Racks}
 */
export function statefulSets(names) {
  return {
    read: async () => {
      const all = await Promise.all(
        names.map((name) => callApi('GET', 'apps', `statefulsets/${name}`)),
      )
      return all.flatMap((found) => {
        if (found === undefined) return []
        const { metadata, spec, status } = found
        return {
          name: metadata.name,
          wanted: spec.replicas,
          ready: status.readyReplicas ?? 0,
          // Pods that are being scaled away are never updated, so they do not count.
          isNew: (status.updatedReplicas ?? 0) >= Math.min(spec.replicas, status.replicas),
          isSeen: status.observedGeneration >= metadata.generation,
          partition: spec.updateStrategy.rollingUpdate?.partition ?? 0,
          revision: Number(metadata.annotations?.['murmur/revision'] ?? 0),
        }
      })
    },
    set: (name, partition) =>
      callApi('PATCH', 'apps', `statefulsets/${name}`, {
        spec: { updateStrategy: { rollingUpdate: { partition } } },
      }),
  }
}

/** The API server's response to an invalid object. */
class InvalidObject extends Error {}

/**
 * Asks the API server whether it would accept an update, such as one of an immutable field.
 *
 * @param {{ metadata: { name: string }, spec: object }} statefulSet
 * @returns {Promise<string | undefined>} undefined if it would, or if the StatefulSet is new
 */
export async function findUpdateError({ metadata, spec }) {
  try {
    await callApi('PATCH', 'apps', `statefulsets/${metadata.name}?dryRun=All`, { spec })
    return undefined
  } catch (error) {
    if (error instanceof InvalidObject) return error.message
    throw error
  }
}

/**
 * @param {'GET' | 'PATCH' | 'DELETE'} method
 * @param {'apps' | 'batch'} group
 * @param {string} path the object's resource and name, which may be followed by a query
 * @param {object} [change]
 * @returns {Promise<any>} the object, or undefined if it does not exist
 */
async function sendRequest(method, group, path, change) {
  // Read on every call, because Kubernetes rotates the token while the pod runs.
  const readServiceAccountFile = (/** @type {string} */ file) =>
    readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${file}`, 'utf8')
  const outgoing = request({
    method,
    host: process.env['KUBERNETES_SERVICE_HOST'],
    port: process.env['KUBERNETES_SERVICE_PORT'],
    path: `/apis/${group}/v1/namespaces/${readServiceAccountFile('namespace')}/${path}`,
    headers: {
      authorization: `Bearer ${readServiceAccountFile('token')}`,
      'content-type': 'application/merge-patch+json',
    },
    ca: readServiceAccountFile('ca.crt'),
    agent: false,
    signal: AbortSignal.timeout(30_000),
  })
  const { status, body } = await once(outgoing.end(change && JSON.stringify(change)), 'response')
    .then(async ([response]) => ({ status: response.statusCode, body: await text(response) }))
    .catch((/** @type {unknown} */ error) => {
      throw new ApiUnreachable(
        `Cannot reach the Kubernetes API (${String(error)}). Allow this Job to reach it, or set inTurn=false.`,
      )
    })
  if (status === 404) return undefined
  if (status === 422) throw new InvalidObject(JSON.parse(body).message)
  if (status === 429 || status >= 500)
    throw new ApiUnavailable(`The Kubernetes API is unavailable: ${body}`)
  if (status !== 200) throw new Error(`The Kubernetes API rejected the request: ${body}`)
  return JSON.parse(body)
}
