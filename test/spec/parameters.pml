/* A model reads its parameters from the environment, so that one compiled verifier runs all cases. */
c_code {
  int parameter(const char *name) {
    const char *value = getenv(name);
    return value == NULL ? 0 : atoi(value);
  }
}
