/**
 * The checks of the remote `append` that the reader designs in chapter 13. They read no message, only
 * the responses and the server's list, so they accept any protocol.
 */
import * as v from 'valibot'
import type { Millis } from '../../src/base/machine.ts'
import type { Check, Verdict } from './chapter.ts'
import type { Cluster } from './given/cluster.ts'

const SERVER = 'n1'
const CLIENT = 'n2'
const RESPONSE_LIMIT: Millis = 10_000
const STEP: Millis = 50

const json = <Schema extends v.GenericSchema>(schema: Schema) =>
  v.pipe(v.string(), v.parseJson(), schema)
const List = json(v.object({ records: v.array(v.string()) }))
const Appended = json(v.object({ position: v.number() }))
const Rejected = json(v.strictObject({ error: v.string() }))
const AnyObject = json(v.looseObject({}))

/** A caller that waits for each response before it sends its next command. */
class Caller {
  readonly nodes: Cluster
  /** The records that were requested, in order. */
  readonly records: string[] = []

  constructor(nodes: Cluster) {
    this.nodes = nodes
  }

  /** Every response of a client so far, in order. */
  get responses(): string[] {
    return this.nodes.told.flatMap(({ by, event }) =>
      by !== SERVER && event.kind === 'answer' ? [event.text] : [],
    )
  }

  append(client: string, record: string): void {
    const { nodes } = this
    const before = this.responses.length
    this.records.push(record)
    nodes.ask(client, 'operator', 'append', nodes.addressOf(SERVER), record)
    for (
      let waited = 0;
      waited < RESPONSE_LIMIT && this.responses.length === before;
      waited += STEP
    )
      nodes.run(STEP)
  }

  /** Returns the server's response to `list`. */
  list(): string {
    const { nodes } = this
    const before = nodes.told.length
    nodes.ask(SERVER, 'operator', 'list')
    const events = nodes.told.slice(before).map(({ event }) => event)
    return events.find((event) => event.kind === 'answer')?.text ?? 'nothing'
  }
}

/** Skips the check for a module without `list`, which the reader adds later in the chapter. */
function withCaller(run: (caller: Caller) => Verdict): Check['run'] {
  return ({ cluster }, seed) => {
    const caller = new Caller(cluster(3, seed))
    const list = caller.list()
    if (v.safeParse(Rejected, list).success)
      return { ok: false, isSkipped: true, saw: 'the module has no command `list` yet' }
    if (!v.safeParse(List, list).success)
      return { ok: false, saw: `\`list\` responds with ${list}` }
    return run(caller)
  }
}

function listStored(caller: Caller): readonly string[] {
  const parsed = v.safeParse(List, caller.list())
  return parsed.success ? parsed.output.records : []
}

/** Demands that every append has succeeded, once, at the position that its caller was told. */
function judgeAppends(caller: Caller): Verdict {
  // Late messages may still do harm.
  caller.nodes.run(RESPONSE_LIMIT)
  const { records, responses } = caller
  const stored = listStored(caller).join(' ') || 'nothing'
  const sent = records.join(' ')
  if (stored !== sent) return { ok: false, saw: `appended ${sent}, and ${SERVER} has ${stored}` }
  if (responses.length !== records.length)
    return { ok: false, saw: `${responses.length} responses instead of ${records.length}` }
  const wrong = responses.findIndex((response, position) => {
    const parsed = v.safeParse(Appended, response)
    return !parsed.success || parsed.output.position !== position
  })
  if (wrong < 0) return { ok: true, saw: `${SERVER} has ${stored}` }
  return { ok: false, saw: `the record at ${wrong} got the response ${responses[wrong]}` }
}

export const storesEachAppend: Check = {
  promise: 'on a reliable network, every append is stored, also after its client restarts',
  question: 'Which two requests does your server take for the same one?',
  shipped: false,
  run: withCaller((caller) => {
    for (const client of [CLIENT, 'n3', CLIENT]) caller.append(client, 'tea')
    caller.nodes.fault({ kind: 'restart', nodes: [CLIENT], disk: 'kept' })
    caller.nodes.run(1000)
    for (const record of ['tea', 'milk']) caller.append(CLIENT, record)
    return judgeAppends(caller)
  }),
}

export const survivesLostRequest: Check = {
  promise: 'an append succeeds although its request is lost',
  question: 'The server knows nothing of this append. Who does?',
  shipped: false,
  run: withCaller((caller) => {
    caller.nodes.fault({ kind: 'cut', from: [CLIENT], to: [SERVER], span: 900 })
    caller.append(CLIENT, 'tea')
    return judgeAppends(caller)
  }),
}

export const survivesLostReply: Check = {
  promise: 'an append is stored once, although its reply is lost or its messages are late',
  question: 'A message arrives. Can its receiver tell which append it belongs to?',
  shipped: false,
  run: withCaller((caller) => {
    const { nodes } = caller
    nodes.fault({ kind: 'cut', from: [SERVER], to: [CLIENT], span: 900 })
    caller.append(CLIENT, 'tea')
    const verdict = judgeAppends(caller)
    if (!verdict.ok) return verdict
    // The replies to the retries of one append arrive during the next.
    nodes.fault({ kind: 'lag', from: [SERVER], to: [CLIENT], by: 1100, span: 5000 })
    for (const record of ['milk', 'jam']) caller.append(CLIENT, record)
    nodes.run(RESPONSE_LIMIT)
    // A retry overtakes the first request, which then arrives after the next append.
    nodes.fault({ kind: 'lag', from: [CLIENT], to: [SERVER], by: 2500, span: STEP })
    for (const record of ['rum', 'ice']) caller.append(CLIENT, record)
    return judgeAppends(caller)
  }),
}

export const respondsHonestly: Check = {
  promise: 'if no reply ever arrives, the caller gets a true response within 10 s',
  question: 'Was the request lost, or the reply? What can the client promise in both cases?',
  shipped: false,
  run: withCaller((caller) => {
    const { nodes } = caller
    const cases = [
      { record: 'tea', from: [SERVER], to: [CLIENT] },
      { record: 'milk', from: [CLIENT], to: [SERVER] },
    ]
    for (const [i, { record, from, to }] of cases.entries()) {
      nodes.fault({ kind: 'cut', from, to, span: 2 * RESPONSE_LIMIT })
      caller.append(CLIENT, record)
      const response = caller.responses[i]
      if (!v.safeParse(AnyObject, response).success)
        return { ok: false, saw: `after 10 s, the response is ${response ?? 'missing'}` }
      nodes.run(3 * RESPONSE_LIMIT)
      if (caller.responses.length > i + 1) return { ok: false, saw: 'a second response follows' }
      const position = listStored(caller).indexOf(record)
      const appended = v.safeParse(Appended, response)
      if (position >= 0 && v.safeParse(Rejected, response).success)
        return { ok: false, saw: `the response is an error, but ${SERVER} has ${record}` }
      if (appended.success && appended.output.position !== position)
        return { ok: false, saw: `the response is ${response}, but ${record} is not there` }
    }
    return { ok: true, saw: caller.responses[0] ?? '' }
  }),
}
