# shellcheck shell=sh
# What the scripts of the .deb and of the .rpm do. None stops the server before an upgrade, and none deletes its data, its
# key, its configuration or its user.

has_systemd() {
  [ -d /run/systemd/system ]
}

create_user_and_files() {
  getent group pd >/dev/null || groupadd --system pd
  getent passwd pd >/dev/null ||
    useradd --system --gid pd --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin --comment 'pd server' pd
  mkdir -p /var/backups
  for directory in /var/lib/pd /var/backups/pd; do
    [ -d "$directory" ] || install -d -o pd -g pd -m 700 "$directory"
  done
  # Not a file of the package: `pd setup` changes it, and an upgrade must not stop to ask about that.
  [ -d /etc/pd ] || install -d -m 755 /etc/pd
  [ -e /etc/pd/pd.toml ] || install -g pd -m 640 /usr/share/pd-oncall/pd.toml /etc/pd/pd.toml
}

after_install() {
  create_user_and_files
  if command -v systemctl >/dev/null; then systemctl --quiet enable pd.service || true; fi
  if has_systemd; then
    systemctl daemon-reload
    if systemctl start pd.service; then echo 'pd is running. To set up your team, run: sudo pd setup'; fi
  fi
}

after_upgrade() {
  create_user_and_files
  has_systemd || return 0
  systemctl daemon-reload
  systemctl --quiet is-active pd.service || return 0
  if XDG_DATA_HOME=/var/lib pd config check >/dev/null; then
    systemctl try-restart pd.service || true
  else
    echo 'The configuration is invalid, so the previous version of pd is still running. Fix it, then run: systemctl restart pd' >&2
  fi
}

before_removal() {
  if has_systemd; then systemctl stop pd.service || true; fi
  if command -v systemctl >/dev/null; then systemctl --quiet disable pd.service || true; fi
  echo 'The pd data and key (/var/lib/pd), backups (/var/backups/pd) and configuration (/etc/pd) were not removed.'
}

after_removal() {
  if has_systemd; then systemctl daemon-reload || true; fi
}
