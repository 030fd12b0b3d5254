/** The definition of an exercise chapter. Each chapter has a file in `chapters/`. */
import type { Millis } from '../../src/base/machine.ts'
import type { Cluster, MakeCluster } from './given/cluster.ts'
import type { NodeEvent, Part, Parts, Start } from './given/node.ts'

/** The code under test: the reader's, the book's solution, a skeleton, or the reference. */
export interface Subject {
  readonly cluster: MakeCluster
  /**
   * Returns the exports of one of the reader's files. The check supplies their type:
   * `file('precedence') as typeof solution`.
   */
  readonly file: (name: string) => unknown
}

/** The part of a run that explains a failure, which `--show` draws. All of it is optional. */
export interface Focus {
  /** The run that failed. By default, it is the check's last. */
  readonly run?: Cluster
  /** When the failure occurred. By default, at the end of the run. */
  readonly at?: Millis | undefined
  /** When its cause began. By default, with the last fault before it. */
  readonly since?: Millis | undefined
  /** When its consequences ended, if that was later. */
  readonly until?: Millis | undefined
  /** Where it occurred, and another node that took part. By default, all nodes are drawn. */
  readonly node?: string | undefined
  readonly peer?: string | undefined
  /** Words, such as a key or a request's ID, of which a relevant message contains one. */
  readonly about?: readonly string[]
}

export interface Verdict extends Focus {
  readonly ok: boolean
  /** The observed result in a few words, such as `the last after 8.0 s`. */
  readonly saw: string
  /** Whether the reader's external program crashed, so that the property was not tested. */
  readonly hasCrashed?: boolean
  /** Whether the reader has not begun this part of the exercise, which is no failure. */
  readonly isSkipped?: boolean
}

/** `Answer` is a promise if the reader's code is asynchronous, as a log or a socket is. */
export interface Check<Answer = Verdict> {
  /** The property that must hold, with its limit. It serves as the check's title. */
  readonly promise: string
  /** A hint, shown on failure. It is a question, and does not give the solution away. */
  readonly question: string
  /** The later chapter that makes this check pass. Until then a failure is expected. */
  readonly until?: number
  /** Whether the check also runs against the reference implementation. */
  readonly shipped: boolean
  run(subject: Subject, seed: number): Answer
}

export type AnyCheck = Check<Verdict | Promise<Verdict>>

/** A common bug, which the named check must detect. */
export interface Planted<File = unknown> {
  readonly bug: string
  /** A prefix of the title of the check that must fail. */
  readonly breaks: string
  /** The name of the invariant, as the chapter's page states it, that the bug violates. */
  readonly violates?: string
  /** Returns the chapter's file with the bug in it. */
  plant(file: File): unknown
}

/** The simplest solution that ignores a chapter's idea. If it passed, the reader could skip the text. */
export interface Omission<File = unknown> extends Planted<File> {
  readonly idea: string
  /** The heading under which the chapter explains the idea. The check in `breaks` points to it. */
  readonly section: string
}

/**
 * A version that the text has the reader write and then repair. It has its own mistake, and those of
 * all later drafts.
 */
export interface Draft<File = unknown> extends Planted<File> {
  /** The heading under which the chapter repairs it. */
  readonly section: string
  /** Matches the failure that the reader sees, and its quotation in that section. */
  readonly sees: RegExp
}

export interface ChapterPart<File = unknown> {
  /** Routes messages. It replaces an earlier module of this name, whose checks still apply. */
  readonly name: string
  /** An earlier module that this one replaces. */
  readonly instead?: string
  /** The events of other modules that have no effect on this one, which `--show` leaves out. */
  readonly ignores?: readonly NodeEvent['kind'][]
  /** The line that the reader adds to the list in `mine/node.ts`, such as `swim: new Swim(start)`. */
  readonly line: string
  /** A declaration above that list, if later modules depend on this one. */
  readonly above?: string
  make(file: File, start: Start, parts: Parts): Part
  /** An earlier module that now depends on this one: its name, and its old and new lines. */
  readonly heldBy?: {
    readonly name: string
    readonly was: string
    readonly is: string
    make(file: unknown, start: Start, parts: Parts): Part
  }
}

export interface Chapter<File = unknown> {
  /** As in the table of contents: 23.1 follows 23. */
  readonly number: number
  /** As in the heading of its page. */
  readonly title: string
  /** What the reader writes: `swim` is `mine/swim.ts`. */
  readonly file: string
  readonly part?: ChapterPart<File>
  /** The file of an earlier chapter that the checks need, although the skeleton does not. */
  readonly needs?: string
  readonly checks: readonly AnyCheck[]
  readonly omission: Omission<File>
  readonly planted: readonly Planted<File>[]
  readonly drafts?: readonly Draft<File>[]
}

/** Type-checks a chapter against the exports of its solution. */
export function chapterOf<File>(chapter: Chapter<File>): Chapter {
  return chapter
}
