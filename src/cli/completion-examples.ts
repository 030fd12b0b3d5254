/**
 * The examples in the help of `murmur completion`. They are apart from `completion.ts`, which is loaded
 * only where completion is asked for.
 */

export const COMPLETION_EXAMPLES = `
Examples:
  source <(murmur completion bash)                                   for the current shell
  murmur completion zsh > ~/.murmur.zsh                              then source it in ~/.zshrc
  murmur completion fish > ~/.config/fish/completions/murmur.fish
`
