# The files are complete, so rpmbuild must neither strip nor compress them.
%global __os_install_post %{nil}
%global _build_id_links none

Name: barnabas
Version: @VERSION@
Release: 1
Summary: Apache Kafka's broker, controller and tools in one binary
License: Apache-2.0
Requires(post): /usr/sbin/useradd

%description
Kafka's clients, configuration files and log directories work with Barnabas.
It needs no JVM.

%install
cp -a "%{system_root}/etc" "%{system_root}/usr" "%{buildroot}"

%post
set -e
@AFTER_INSTALL@

%preun
# The argument is the number of versions that stay installed.
[ "$1" = 0 ] || exit 0
@BEFORE_REMOVAL@

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%files
%defattr(-,root,root,-)
%dir /etc/barnabas
%config(noreplace) /etc/barnabas/server.properties
/usr/bin/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/barnabas
/usr/share/bash-completion/completions/*
/usr/share/doc/barnabas
/usr/share/fish/vendor_completions.d/*
/usr/share/man/man1/*
/usr/share/zsh/site-functions/*
