# Packs the tree that packaging/build has laid out.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none

Name: pd-oncall
Version: %{pd_version}
Release: 1
Summary: Self-hosted on-call alerting server
License: MIT OR Apache-2.0
Requires: ca-certificates
Requires(post): /usr/sbin/useradd

%description
pd receives events from your monitoring systems, opens incidents, and pages
the on-call responders until someone acknowledges.

%install
cp -a %{pd_tree}/. %{buildroot}
mv %{buildroot}/usr/share/zsh/vendor-completions %{buildroot}/usr/share/zsh/site-functions

%post
%include %{pd_scripts}
if [ "$1" = 1 ]; then after_install; else after_upgrade; fi

%preun
%include %{pd_scripts}
if [ "$1" = 0 ]; then before_removal; fi

%postun
%include %{pd_scripts}
if [ "$1" = 0 ]; then after_removal; fi

%files
%defattr(-, root, root)
/usr/bin/pd
/usr/lib/systemd/system/pd.service
/usr/share/bash-completion/completions/pd
/usr/share/doc/pd-oncall
/usr/share/fish/vendor_completions.d/pd.fish
/usr/share/man/man*/*
/usr/share/pd-oncall
/usr/share/zsh/site-functions/_pd
