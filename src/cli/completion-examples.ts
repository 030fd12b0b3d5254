/**
 * Help examples for `murmur completion`. They are kept out of `completion.ts`, which is loaded only
 * when completion is requested.
 */

export const COMPLETION_EXAMPLES = `
Examples:
  source <(murmur completion bash)                                   for the current shell
  murmur completion zsh > ~/.murmur.zsh                              then source it in ~/.zshrc
  murmur completion fish > ~/.config/fish/completions/murmur.fish
`
