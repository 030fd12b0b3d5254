/**
 * Project-specific lint rules, loaded as a plugin by .oxlintrc.json. They keep the product and the
 * simulator deterministic across machines, give the agent's timers an owner, keep file paths
 * unescaped, keep assignments plain, and make sure that each name is imported from the file that
 * defines it.
 */

/**
 * The members of Math that ECMAScript specifies exactly. Results of the others vary between
 * engines.
 */
const EXACT_MATH_MEMBERS =
  'abs|ceil|clz32|floor|fround|imul|max|min|round|sign|sqrt|trunc|E|LN2|LN10|LOG2E|LOG10E|PI'
const INEXACT_MATH_MESSAGE = 'use src/base/math.ts, and a seeded generator for random numbers'
const FOR_IN_MESSAGE = 'for-in does not always follow insertion order: use a Map or an array'
const REEXPORT_MESSAGE = 'do not re-export: import from the defining file'
const COMMAND_MESSAGE = 'write a command as a value: command() of src/base/text/message.ts'
const SCOPE_MESSAGE = 'use a Scope (src/agent/system/scope.ts), or disable this rule with a reason'
const SETTING_MESSAGE = 'write a setting as a value: setting() of src/base/text/message.ts'
const TUPLE_MESSAGE = 'assign each value in a statement of its own; only a swap may use a tuple'
/** Matches an agent flag inside a sentence. Flags of other commands may stay plain text. */
const AGENT_FLAG =
  '^(?!(.|\\n)*fleet[.]sh)(.|\\n)*[a-z:,] [(]?--(?!wait|partial|fencing-token)[a-z]'

interface SyntaxNode {
  type: string
  elements?: readonly (SyntaxNode | null)[]
}

interface RuleContext {
  report(fault: { node: unknown; message: string }): void
  sourceCode: { getText(node: SyntaxNode): string }
}

/** Creates a rule from a map of AST selectors to error messages. */
function createRule(messages: Readonly<Record<string, string>>) {
  return {
    create: (context: RuleContext) =>
      Object.fromEntries(
        Object.entries(messages).map(([selector, message]) => [
          selector,
          (node: unknown) => {
            context.report({ node, message })
          },
        ]),
      ),
  }
}

/** Rejects `[a, b] = [x, y]`, in which the reader must count positions to pair names and values. */
const noTupleAssignment = {
  create(context: RuleContext) {
    const listTexts = ({ elements = [] }: SyntaxNode) =>
      elements.map((each) => (each === null ? '' : context.sourceCode.getText(each)))
    return {
      VariableDeclarator(node: { id: SyntaxNode; init: SyntaxNode | null }) {
        if (isTupleAssignment(node.id, node.init)) context.report({ node, message: TUPLE_MESSAGE })
      },
      AssignmentExpression(node: { left: SyntaxNode; right: SyntaxNode }) {
        if (!isTupleAssignment(node.left, node.right)) return
        const isSwap = listTexts(node.left).join() === listTexts(node.right).reverse().join()
        if (!isSwap) context.report({ node, message: TUPLE_MESSAGE })
      },
    }
  },
}

/** A literal with a spread is a list of unknown length, so it does not count as a tuple. */
function isTupleAssignment(target: SyntaxNode, value: SyntaxNode | null) {
  if (target.type !== 'ArrayPattern' || value?.type !== 'ArrayExpression') return false
  return !value.elements?.some((each) => each?.type === 'SpreadElement')
}

const plugin = {
  meta: { name: 'murmur' },
  rules: {
    'same-everywhere': createRule({
      [`MemberExpression[object.name='Math'][property.name!=/^(${EXACT_MATH_MEMBERS})$/]`]:
        INEXACT_MATH_MESSAGE,
      "VariableDeclarator[id.type='ObjectPattern'][init.name='Math']": INEXACT_MATH_MESSAGE,
      "BinaryExpression[operator='**']:not([left.type='Literal'][right.type='Literal'])":
        INEXACT_MATH_MESSAGE,
      "AssignmentExpression[operator='**=']": INEXACT_MATH_MESSAGE,
      'MemberExpression[property.name=/^(toLocale|localeCompare)/]': 'it depends on the machine',
      ForInStatement: FOR_IN_MESSAGE,
    }),
    'file-paths': createRule({
      "MemberExpression[property.name='pathname'] > NewExpression.object:has(MetaProperty)":
        'a URL escapes spaces and other characters of a path: use fileURLToPath of node:url',
    }),
    scoped: createRule({
      'CallExpression[callee.name=/^set(Timeout|Interval|Immediate)$/]': SCOPE_MESSAGE,
      'ImportSpecifier[imported.name=/^set(Timeout|Interval)$/]': SCOPE_MESSAGE,
      "NewExpression[callee.name='AbortController']": SCOPE_MESSAGE,
    }),
    'commands-as-values': createRule({
      // The runbook section of a finding is Markdown for the manual, which no output formats.
      "Literal[value=/`murmur /]:not(Property[key.name='runbook'] Literal)": COMMAND_MESSAGE,
      'TemplateElement[value.cooked=/`murmur /]': COMMAND_MESSAGE,
    }),
    'settings-as-values': createRule({
      [`Literal[value=/${AGENT_FLAG}/]:not(CallExpression[callee.name=/[cC]ommand$/] > Literal)`]:
        SETTING_MESSAGE,
      [`TemplateElement[value.cooked=/${AGENT_FLAG}/]`]: SETTING_MESSAGE,
    }),
    'no-tuple-assignment': noTupleAssignment,
    'one-name': createRule({
      ExportDefaultDeclaration: 'use a named export, so that all importers use the same name',
      ExportAllDeclaration: REEXPORT_MESSAGE,
      'ExportNamedDeclaration[source]': REEXPORT_MESSAGE,
    }),
  },
}

export { plugin as default }
