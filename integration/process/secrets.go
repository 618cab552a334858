package process

import (
	"fmt"
	"os/exec"
	"strings"

	"ottla/protocol/config"
)

// HideSecrets moves the secrets of cmd's --set arguments into its environment, because ottla refuses them as arguments.
func HideSecrets(cmd *exec.Cmd) {
	for i := 1; i < len(cmd.Args); i++ {
		name, value, _ := strings.Cut(cmd.Args[i], "=")
		if cmd.Args[i-1] == "--set" && config.HoldsSecret(name, value) {
			variable := fmt.Sprint("SECRET_SETTING_", i)
			cmd.Args[i], cmd.Env = name+"=${env:"+variable+"}", append(cmd.Environ(), variable+"="+value)
		}
	}
}
