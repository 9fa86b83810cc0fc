# Sourced by the scripts that build: the compiler and libraries from conda-forge, for systems without apt or root.
# shellcheck shell=bash disable=SC2034

: "${root:?the script that sources this sets it to the top of the tree}"
conda_environment=$root/build/environment
conda_marker=$root/build/use-conda # if it exists, every preset uses the environment

# Prints the package manager, or fails if there is none. A shell often has it only as a function, and sets these variables.
conda_program() {
  local name
  for name in micromamba mamba conda "${MAMBA_EXE:-}" "${CONDA_EXE:-}"; do type -P -- "$name" && return; done
}

# install_conda_environment: does nothing if it is up to date.
install_conda_environment() (
  local file=$root/scripts/environment.yml log=$root/build/environment.log program lock yes=(--yes)
  mkdir -p -- "$root/build"
  exec {lock}>"$conda_environment.lock"
  flock "$lock"
  [[ -f $conda_environment/installed.yml && $(<"$conda_environment/installed.yml") == "$(<"$file")" ]] && return
  program=$(conda_program) || fail "micromamba, mamba or conda is needed, and none is installed."
  step "Installing a compiler and libraries from conda-forge into build/environment (log: $(display_path "$log"))"
  rm -rf -- "$conda_environment"
  : >"$log"
  [[ ${program##*/} != conda ]] || yes=() # it does not ask, and older versions lack the option
  logged "$log" "$program" env create --quiet "${yes[@]}" --prefix "$conda_environment" --file "$file" ||
    fail "${program##*/} could not install scripts/environment.yml." "See its messages above."
  use_conda_environment
  logged "$log" npm install --global --prefix "$conda_environment" --ignore-scripts chart.js@4.6.5 diff@10.0.1 ||
    fail "npm could not fetch the dashboard's libraries." "See its messages above."
  cp -- "$file" "$conda_environment/installed.yml"
)

# use_conda_environment: for all later commands. The system's own libraries would not suit this compiler.
use_conda_environment() {
  export PATH=$conda_environment/bin:$PATH CXX=$conda_environment/bin/c++ CMAKE_PREFIX_PATH=$conda_environment
  export PKG_CONFIG_LIBDIR=$conda_environment/lib/pkgconfig:$conda_environment/share/pkgconfig
  unset PKG_CONFIG_PATH CXXFLAGS LDFLAGS
}
