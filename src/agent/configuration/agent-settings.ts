/**
 * The types of the settings that a program passes to `configurationOf`. The compiler refuses a name or value that is
 * mistyped in the program, and lets pass what is only known when the program runs, such as variables of the environment:
 * `configurationOf` checks these itself.
 */
import type {
  ChoiceSetting,
  DocumentedName,
  FlagSetting,
  ListSetting,
  NumberSetting,
  Setting,
} from '../../base/settings.js'
import type { agentSettings, ownSettings } from './settings.js'

/** The type of one setting's value. Numbers and flags may be text, because they often come from the environment. */
type ValueOf<S extends Setting, Text> = S extends NumberSetting
  ? number | `${number}` | Text
  : S extends FlagSetting
    ? boolean | 'true' | 'false' | '1' | '0' | Text
    : S extends ListSetting
      ? readonly string[] | string
      : S extends ChoiceSetting<infer Choice>
        ? Choice | Text
        : string | number

/**
 * Some settings by name; docs/settings.md has them all. `Text` is `string` where a program passes text that is only known
 * when it runs.
 */
export type AgentSettings<Text extends string = never> = {
  readonly [Key in keyof TableWithAliases]?: ValueOf<TableWithAliases[Key], Text> | undefined
}

/** The build expands this type in the declaration file, so that each name has a doc comment. */
type StandardNames = { [Key in keyof Table as DocumentedName<Key, Table[Key]>]: Table[Key] }

type TableWithAliases = Table & StandardNames

type Table = typeof agentSettings

/** The names of settings that are not marked as rare. */
type Usual = {
  [Name in keyof typeof ownSettings]: (typeof ownSettings)[Name] extends { readonly rare: true }
    ? never
    : Name | DocumentedName<Name, (typeof ownSettings)[Name]>
}[keyof typeof ownSettings]

/** The settings that an editor offers for completion. A program may pass the rare ones too. */
export type UsualSettings = Pick<AgentSettings, Usual>

/**
 * `string` for text that is only known when the program runs, and `never` for text that stands in the program: `tokens:
 * 'many'` is then an error of the compiler.
 */
export type RuntimeText<Text extends string> = string extends Text ? Text : never

/** `T` if its keys are only known when the program runs, as after `JSON.parse`, and `never` if they stand in the program. */
export type RuntimeKeys<T> = string extends keyof T ? T : never
