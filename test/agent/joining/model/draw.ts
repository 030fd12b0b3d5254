/** Draws a few programs on two hosts, and what their operators do to them. */
import { Random } from '../../../../src/base/random.ts'

export interface Program {
  readonly host: 'a' | 'b'
  readonly script: string
  /** The working directory. */
  readonly directory: string
  /** The folder of the script, if it is not the working directory. */
  readonly folder?: string
  readonly cluster: string
  readonly application?: string
  readonly ephemeral: boolean
  /** 0 with `new` too. */
  readonly expect: number
  readonly isNew?: boolean
  /** Set for a service, which has its own `bind` and `dataDir`, and is started by the command. */
  readonly seeds?: 'none' | 'other host' | 'token'
}

/** Who starts a program: the usual user, root, or the usual user without a writable home. */
const ACCOUNTS = ['user', 'user', 'sudo', 'homeless'] as const
export type Account = (typeof ACCOUNTS)[number]

export type Step =
  /** After `hang`, the process pauses as soon as it has first looked for others. */
  | { readonly kind: 'start' | 'hang'; readonly program: Program; readonly account: Account }
  | { readonly kind: 'settle' }
  /** `target` selects a process by its age, modulo their number. */
  | { readonly kind: (typeof ORDINARY | typeof UNUSUAL)[number]; readonly target: number }

const ORDINARY = ['advance', 'advance', 'advance', 'stop', 'kill', 'reload', 'restart'] as const
const UNUSUAL = [
  'pause',
  'resume',
  'lose disk',
  'bootstrap',
  'bootstrap',
  'delete home',
  'clean',
] as const
const MAX_STEPS = 24

export interface Case {
  /** One application or service, one account, and no fault but a crash. Only these must end with a ring. */
  readonly isOrdinary: boolean
  /** Whether the agents of each host delete the registrations of the other. */
  readonly isHomeShared: boolean
  readonly steps: readonly Step[]
}

export function drawCase(seed: number): Case {
  const random = Random.from(seed)
  const isOrdinary = random.int(2) === 0
  const programs = drawPrograms(random, isOrdinary)
  // Each case has only some faults, because one often hides another.
  const faults = isOrdinary ? [] : UNUSUAL.filter(() => random.int(3) > 0)
  const accounts = isOrdinary || random.int(2) === 0 ? ACCOUNTS.slice(0, 1) : ACCOUNTS
  const kinds = ['start', 'start', 'start', 'start', ...ORDINARY, ...faults, ...faults] as const
  // Hasty operators find races, and patient ones get far enough to have rings to lose.
  const patience = random.pick(isOrdinary ? [0, 1, 7] : [1, 7])
  const drawSteps = (): Step[] => {
    const kind = random.pick(kinds)
    const step: Step =
      kind === 'start'
        ? {
            kind: faults.includes('pause') && random.int(3) === 0 ? 'hang' : kind,
            program: random.pick(programs),
            account: random.pick(accounts),
          }
        : { kind, target: random.int(12) }
    return random.int(8) < patience ? [step, { kind: 'settle' }] : [step]
  }
  const isHomeShared = !isOrdinary && random.int(3) === 0
  // A later start often ends a wait that would otherwise last for ever.
  const length = isOrdinary ? 1 + random.int(MAX_STEPS) : MAX_STEPS
  return { isOrdinary, isHomeShared, steps: Array.from({ length }, drawSteps).flat() }
}

function drawPrograms(random: Random, isOrdinary: boolean): Program[] {
  const web: Program = {
    host: 'a',
    script: 'web.js',
    directory: '/web',
    cluster: random.pick(['shop', 'shop', 'murmuration']),
    ephemeral: random.int(3) === 0,
    expect: random.pick([1, 1, 1, 3]),
  }
  const worker = { ...web, script: 'worker.js' }
  const service = { ...web, script: 'murmur.js', ephemeral: false, expect: 1 }
  const services: Program[] = [
    { ...service, seeds: random.pick(['none', 'none', 'other host'] as const) },
    { ...service, host: 'b', expect: 0, seeds: random.pick(['other host', 'token'] as const) },
  ]
  const ordinary: Program[][] = [
    [web],
    [{ ...web, expect: 0, isNew: true }],
    [web, worker].map((each) => Object.assign({ application: 'shop' }, each)),
    services,
  ]
  if (isOrdinary) return random.pick(ordinary)
  // The manual gives each program its own working directory, unless they are one application.
  const twoScripts = [web, { ...worker, directory: '/worker' }]
  const twoHosts: Program[] = [web, { ...web, host: 'b' }]
  // One script, as started by hand and by a service manager, or in two releases.
  const first = random.pick([web, { ...web, expect: 0, isNew: true }])
  const second = {
    ...first,
    directory: random.pick(['/web', '/other', '/other']),
    ephemeral: random.int(3) === 0,
    ...((first.isNew !== true || random.int(2) === 0) && { folder: '/web' }),
  }
  const unrelated = Array.from({ length: 3 }, () => drawAnyProgram(random, web))
  const others = [twoScripts, services, services, [first, second], unrelated, unrelated]
  return random.pick([random.pick([...ordinary, twoHosts]), ...others])
}

/** A program that has only its host and its cluster name in common with the given one. */
function drawAnyProgram(random: Random, { host, cluster }: Program): Program {
  const isNew = random.int(3) === 0
  return {
    ...{ host, cluster, isNew },
    script: random.pick(['web.js', 'job.js']),
    directory: random.pick(['/web', '/other', '/third']),
    folder: random.pick(['/web', '/other']),
    ephemeral: random.int(3) === 0,
    expect: isNew ? 0 : random.pick([0, 1, 1, 1, 2]),
  }
}
