package config

// Version is the release number of the programs. Between releases it ends in -dev, and make appends the commit.
const Version = "0.10.0-dev"
