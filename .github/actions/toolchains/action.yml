name: toolchains
description: Installs the JDK, Maven, Node.js and Python that .ci/install asks for.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    # GitHub has no action for Maven, so the runner's Maven fetches this release.
    - shell: bash
      working-directory: ${{ runner.temp }}
      env:
        RELEASE: 3.10.3
      run: |
        mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
          -Dartifact="org.apache.maven:apache-maven:$RELEASE:tar.gz:bin" -DoutputDirectory=.
        tar -xzf "apache-maven-$RELEASE-bin.tar.gz"
        echo "$PWD/apache-maven-$RELEASE/bin" >>"$GITHUB_PATH"
