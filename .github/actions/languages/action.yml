name: languages
description: Puts the Java, Maven, Python and Node.js that the tests need on the PATH. See test/require.sh.
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    # The builds of actions/setup-python need Ubuntu's libraries, and the jobs run in Debian.
    - uses: astral-sh/setup-uv@v7
    - run: uv venv --seed --managed-python "$RUNNER_TEMP/python" && echo "$RUNNER_TEMP/python/bin" >>"$GITHUB_PATH"
      shell: bash
    - run: apt-get update -qq && apt-get install -y -qq libatomic1 # for Node.js
      shell: bash
    - uses: actions/setup-node@v5
      with:
        node-version: 26
